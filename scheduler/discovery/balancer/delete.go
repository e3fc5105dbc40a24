package balancer

import (
	"context"
	"errors"
	"slices"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// maxConcurrentLists bounds the lists that removals read at once, since each has all services.
const maxConcurrentLists = 4

// mayDelete reports whether a request may delete its service, which would also drop the instances of other schedulers.
// Core knows of those only from periodic lists, and has seen none just after a failover or a job's first deploy.
//
// If the list stays unavailable, the service is kept. A load balancer that cannot list instances at all gets the
// request as core made it.
func (r *Runner) mayDelete(ctx context.Context, c core.ChangeUpstreams) bool {
	ctx, cancel := context.WithTimeout(ctx, c.Service.Timeout.Std())
	defer cancel()
	if r.lists.Acquire(ctx, 1) != nil {
		return false
	}
	defer r.lists.Release(1)
	for {
		list, err := r.list(ctx)
		if !errors.As(err, new(unavailableError)) {
			return !hasOtherUpstreams(list[c.Service.Service], c)
		}
		if retry.Sleep(ctx, pollMax) != nil || !r.IsElected() {
			return false
		}
	}
}

// hasOtherUpstreams reports whether a request leaves any of the listed instances.
func hasOtherUpstreams(listed []core.ListedUpstream, c core.ChangeUpstreams) bool {
	removed := map[string]bool{}
	for _, u := range c.Remove {
		removed[u.Address] = true
	}
	return slices.ContainsFunc(listed, func(u core.ListedUpstream) bool { return !removed[u.Address] })
}
