package marathon

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	migrate "github.com/perigee-sched/perigee/migrate/marathon"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// minRefreshInterval is the shortest interval between two snapshots, and so between two events of a stream.
const minRefreshInterval = 200 * time.Millisecond

// signal wakes a loop. Notifications that arrive while the loop is busy count as one.
type signal chan struct{}

func (s signal) notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Run keeps the list of apps current until ctx ends. It returns nil.
func (s *Server) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	changed := make(signal, 1)
	wg.Go(func() {
		v, err := s.Engine.Await(ctx, func(v *engine.View) bool { return v.Loaded })
		for err == nil {
			changed.notify()
			if err = retry.Sleep(ctx, minRefreshInterval); err == nil {
				v, err = s.Engine.WaitIndex(ctx, v.Index+1)
			}
		}
	})
	if s.Upstream != nil {
		wg.Go(func() { s.Upstream.run(ctx, changed, s.Log) })
	}
	s.refreshLoop(ctx, changed)
	return nil
}

func (s *Server) refreshLoop(ctx context.Context, changed signal) {
	dir := directory.New(s.Engine.View, directory.NewSpecs())
	var lastServices []*directory.Listing
	var lastOld *[]app
	for old := new([]app); ; {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		began, v := time.Now(), s.Engine.View()
		if s.Upstream != nil {
			old = s.Upstream.apps.Load()
		}
		if !v.Loaded {
			continue
		}
		services := dir.Services(v)
		if old == lastOld && slices.Equal(services, lastServices) {
			continue
		}
		lastServices, lastOld = services, old
		var variants []variant
		for _, l := range services {
			variants = append(variants, variantsOf(l)...)
		}
		if old == nil {
			s.partial.Store(buildSnapshot(variants, nil, s.OwnerOf))
		} else {
			s.publish(buildSnapshot(variants, *old, s.OwnerOf))
			s.partial.Store(nil)
		}
		_ = retry.Sleep(ctx, max(minRefreshInterval, 4*time.Since(began))) // at most a fifth of a core
	}
}

// variantsOf returns the versions of a service that name an app and have serving instances, oldest first. A service
// without such instances has its current version.
func variantsOf(l *directory.Listing) (variants []variant) {
	isIdle := func(in discovery.Instance) bool { return !in.Serves() }
	isServed := slices.ContainsFunc(l.Service.Instances, func(in discovery.Instance) bool { return in.Serves() })
	for _, v := range l.Versions {
		if v.Spec.Labels[migrate.IDLabel] == "" {
			continue
		}
		serving := slices.DeleteFunc(slices.Clone(v.Instances), isIdle)
		if len(serving) > 0 || v.IsCurrent && !isServed {
			variants = append(variants, variant{v.Spec, time.UnixMilli(v.Deploy.CreatedAt), serving})
		}
	}
	return variants
}

// publish replaces the snapshot, wakes the streams, and logs new problems.
func (s *Server) publish(next *snapshot) {
	s.metrics.observe(next)
	logged := map[Problem]bool{}
	if prev := s.snapshot.Swap(next); prev != nil {
		close(prev.replaced)
		for _, p := range prev.problems {
			logged[p] = true
		}
	}
	for _, p := range next.problems {
		if !logged[p] {
			s.Log.Warn("a job has a problem in Marathon's API", "job", p.Job, "problem", p.Message)
		}
	}
}
