package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
)

// restartBatches is the number of batches in which a large per-agent service restarts by default. One instance at a
// time would outlast the leases that cause most restarts.
const restartBatches = 10

// restartAllowance returns how many more of the n instances of a per-agent service may stop for a restart. Those that
// are down for another reason do not count: on a large cluster, some always are.
func (sv *services) restartAllowance(j *job, n int) int {
	if j.roster == nil {
		return 0
	}
	allowance := max(j.unavailableLimit(n), 1)
	if spec := j.target().class.spec; spec.Availability == nil && spec.Update.MaxUnavailable == "" {
		allowance = max(allowance, n/restartBatches)
	}
	// One instance that never returns must not leave all others with expired secrets. Many show that none would return.
	tolerated := allowance
	for position := range n {
		number := j.rec.InstanceAt(position)
		if _, isSteady := j.steadyOn(number); isSteady || !sv.isRestarting(j.slot(number)) {
			continue
		}
		s := j.slot(number)
		isAgentBroken := s.newest() != nil && s.newest().rec.Retry.GetExcused() > 0
		until := s.state().LeftAt + j.target().class.spec.Update.Deadline.Millis()
		switch {
		case sv.now < until && !isAgentBroken:
			allowance--
			sv.touchAt(j, until)
		case tolerated > 0:
			tolerated--
		default:
			allowance--
		}
	}
	return allowance
}

// isRestarting reports whether an instance has been stopped for a task of the same version, which is not ready yet.
func (sv *services) isRestarting(s *slot) bool {
	state := s.state()
	isCommitted := state.Committed != reconcile.None && state.Committed != state.Served
	hasSameVersion := func(t *task) bool { return t.class.version() == state.Served }
	isUpdated := isCommitted || (len(s.live) > 0 && !slices.ContainsFunc(s.live, hasSameVersion))
	isAway := sv.absent.Has(s.agent) || slices.ContainsFunc(s.live, sv.isAway)
	return state.Exit == instance.MadeWay && !isUpdated && !isAway
}
