package engine

import "github.com/perigee-sched/perigee/scheduler/store/lease"

// members returns the live schedulers, and a channel that is closed when they may have changed. The list is nil while
// it is unknown. If the lease has no member list, it holds only this scheduler.
func (e *Engine) members() ([]lease.Member, <-chan struct{}) {
	if roll, ok := e.opts.Lease.(lease.Membership); ok {
		return roll.Members()
	}
	return []lease.Member{
		{Address: e.opts.Elected.Address, Version: e.opts.Elected.Version, Features: e.opts.Features, Candidate: true},
	}, nil
}
