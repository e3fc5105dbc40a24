package e2e

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// endpointLog records the changes of a job's endpoints.
type endpointLog struct {
	mu   sync.Mutex
	seen [][]api.Endpoint
	more chan struct{}
}

// WatchEndpoints starts recording a job's endpoints.
func (w *World) WatchEndpoints(job string) *endpointLog {
	w.Helper()
	s := &endpointLog{more: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(w.Ctx)
	over := make(chan struct{})
	go func() {
		defer close(over)
		for e, err := range w.FollowEndpoints(ctx, job) {
			if err != nil {
				if ctx.Err() == nil {
					w.Errorf("watch the endpoints of %s: %v", job, err)
				}
				return
			}
			s.mu.Lock()
			s.seen = append(s.seen, e.Endpoints)
			s.mu.Unlock()
			select {
			case s.more <- struct{}{}:
			default:
			}
		}
	}()
	w.Cleanup(func() {
		cancel()
		<-over
	})
	s.Await(w, "something serves", func(now []api.Endpoint) bool { return len(now) > 0 })
	return s
}

// Await waits until the current endpoints meet a condition.
func (s *endpointLog) Await(w *World, desc string, cond func([]api.Endpoint) bool) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Ctx, Timeout)
	defer cancel()
	for {
		seen := s.Sets()
		if len(seen) > 0 && cond(seen[len(seen)-1]) {
			return
		}
		select {
		case <-s.more:
		case <-ctx.Done():
			require.FailNow(w, "not so: "+desc, "what serves: %v", seen)
		}
	}
}

func (s *endpointLog) Sets() [][]api.Endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.seen)
}

// AddressesOf returns the announced host:port of each instance.
func (w *World) AddressesOf(job, port string) (addresses []string) {
	w.Helper()
	found, err := w.Endpoints(w.Ctx, job)
	require.NoError(w, err)
	for _, e := range found.Endpoints {
		addresses = append(addresses, fmt.Sprintf("%s:%d", e.Host, e.Ports[port]))
	}
	return addresses
}
