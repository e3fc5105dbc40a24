package await

import (
	"context"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/retry"
)

// failoverTimeout is how long a deploy of several jobs tries to start them while no scheduler can handle that.
const failoverTimeout = 2 * time.Minute

// OutlastFailover repeats an idempotent request for a while. A wait for an accepted change has no such limit.
func OutlastFailover(ctx context.Context, c *client.Client, request func() error) error {
	deadline := time.Now().Add(failoverTimeout)
	var last error
	_ = c.Outlast(ctx, func() error { // it returns last, or nil
		if last = request(); time.Now().Before(deadline) {
			return last
		}
		return nil
	})
	return last
}

// mesosPollInterval is how often a command that waits for runs checks that Mesos is there.
const mesosPollInterval = 10 * time.Second

// PollMesos makes a command that waits for events of a job warn if Mesos is away, until stop is called. The job gets no
// event for that, and the caller may not see those of the cluster.
func PollMesos(ctx context.Context, c *client.Client, job string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var poller sync.WaitGroup
	poller.Go(func() {
		for retry.Sleep(ctx, mesosPollInterval) == nil {
			_, _ = c.Job(ctx, job) // the transport warns, and the command reports its own errors
		}
	})
	return func() {
		cancel()
		poller.Wait()
	}
}
