package serverset

import (
	"context"
	"slices"
	"sync"
)

// announcedQueue queues tasks and deploys that waited for their announcement and are now announced. It reports them to
// the scheduler in the background, so that no ensemble waits for that.
type announcedQueue struct {
	mu      sync.Mutex
	tasks   []string
	deploys map[string]uint32 // the latest of each job
	ready   chan struct{}     // holds a token while there is something to report
}

func (r *announcedQueue) add(tasks []string, deploys map[string]uint32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tasks = append(r.tasks, tasks...)
	if r.deploys == nil {
		r.deploys = map[string]uint32{}
	}
	for job, number := range deploys {
		r.deploys[job] = max(r.deploys[job], number)
	}
	signal(r.ready)
}

func (r *announcedQueue) run(ctx context.Context, a *Announcer) {
	for {
		select {
		case <-r.ready:
		case <-ctx.Done():
			return
		}
		r.mu.Lock()
		tasks, deploys := r.tasks, r.deploys
		r.tasks, r.deploys = nil, nil
		r.mu.Unlock()
		slices.Sort(tasks)
		if err := a.Scheduler.Announced(ctx, slices.Compact(tasks), deploys); err != nil && ctx.Err() == nil {
			a.Log.Warn("cannot record that instances are announced; the next leader will retry", "error", err)
		}
	}
}
