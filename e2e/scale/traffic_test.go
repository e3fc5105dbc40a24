package scale

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const (
	probeJob       = "probe/prod/run"
	writeInterval  = 50 * time.Millisecond
	scrapeInterval = 15 * time.Second
)

// latencies are sorted durations.
type latencies []time.Duration

func (l latencies) millis(quantile float64) float64 {
	return float64(l[min(int(quantile*float64(len(l))), len(l)-1)].Microseconds()) / 1000
}

// underTraffic runs a phase while another team starts single runs and Prometheus scrapes the scheduler.
func (s *scheduler) underTraffic(name string, phase func()) (writes, scrapes latencies) {
	ctx, stop := context.WithCancel(s.Context())
	var traffic sync.WaitGroup
	defer traffic.Wait() // sets the results
	defer stop()
	traffic.Go(func() {
		writes = s.timeEvery(ctx, writeInterval, func() error {
			_, err := s.api.StartRuns(s.Context(), probeJob, make([]api.NewRun, 1), client.WriteOptions{})
			return err
		})
	})
	traffic.Go(func() {
		scrapes = s.timeEvery(ctx, scrapeInterval, func() error {
			_, err := s.get(s.Context(), "/metrics")
			return err
		})
	})
	if *profiles != "" {
		traffic.Go(func() {
			for i := 0; ctx.Err() == nil && !s.Failed(); i++ {
				s.saveProfile(fmt.Sprintf("%s-cpu-%03d.pprof", name, i), "cpu?seconds=5")
			}
			s.saveProfile(name+"-heap.pprof", "heap")
		})
		traffic.Go(func() {
			for i := 0; ctx.Err() == nil && !s.Failed(); i++ {
				s.saveProfile(fmt.Sprintf("%s-%03d.trace", name, i), "trace?seconds=5")
			}
		})
	}
	phase()
	return
}

// timeEvery sends a request at each interval until ctx ends. It does not wait for responses in between, which would
// hide stalls.
func (s *scheduler) timeEvery(ctx context.Context, interval time.Duration, request func() error) (all latencies) {
	var mu sync.Mutex
	var requests sync.WaitGroup
	for ticks := time.Tick(interval); ; {
		requests.Go(func() {
			start := time.Now()
			if err := request(); err != nil {
				s.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, time.Since(start))
		})
		select {
		case <-ticks:
		case <-ctx.Done():
			requests.Wait()
			slices.Sort(all)
			return all
		}
	}
}

func (s *scheduler) saveProfile(name, kind string) {
	profile, err := s.get(s.Context(), "/v1/profiles/"+kind)
	if err == nil {
		err = os.WriteFile(filepath.Join(*profiles, name), profile, 0o644)
	}
	if err != nil {
		s.Error(err)
	}
}
