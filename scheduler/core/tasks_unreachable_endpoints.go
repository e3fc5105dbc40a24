package core

import "github.com/perigee-sched/perigee/scheduler/core/outage"

// In a mass outage, an unreachable task stays in its service's endpoints, as unconfirmed. It is not ready, so nothing
// that counts available instances relies on it.

// noteUnreachable records whether a task that is about to become unreachable serves.
func (ts *tasks) noteUnreachable(t *task) {
	if !t.rec.Ready && t.rec.Waits == nil {
		return
	}
	waits := ts.editTask(t).EditWaits()
	waits.WasServing = t.rec.Ready
	waits.UnconfirmedEndpoint = t.rec.Ready && ts.cluster.Outage != nil // reviewEndpoint decides in this step
}

func (s *state) confirmedInstances(j *job) outage.Service {
	n := int(j.rec.Instances)
	service := outage.Service{Needed: j.target().class.spec.Keeps(n)}
	if j.isPerAgent() { // its instances do not stand in for each other
		service.Needed = n
	}
	for position := range n {
		if s.isAvailable(j, j.rec.InstanceAt(position)) {
			service.Confirmed++
		}
	}
	return service
}

// reviewEndpoint decides whether an unreachable task is an unconfirmed endpoint.
func (ts *tasks) reviewEndpoint(t *task, service outage.Service) {
	if !t.rec.Waits.GetWasServing() || t.stopping() {
		return
	}
	endpoint := outage.Endpoint{
		UnreachableAt: t.rec.StateAt,
		IsKept:        t.rec.IsUnconfirmedEndpoint(),
		IsReplaced:    !t.isWithheld() && t.job.slot(t.rec.Instance).serving() != nil,
	}
	if endpoint.IsKept {
		endpoint.UnreachableAt = ts.countsFrom(t.rec.StateAt)
	}
	losses := outage.Losses{First: ts.cluster.Outage.GetSince(), Last: ts.cluster.Outage.GetLastLossAt()}
	isKept := outage.StaysRouted(endpoint, service, losses, ts.now)
	ts.setUnconfirmedEndpoint(t, isKept)
	if isKept {
		ts.touchAt(t.job, endpoint.UnreachableAt+outage.Limit)
	}
}

func (s *state) setUnconfirmedEndpoint(t *task, isKept bool) {
	if t.rec.IsUnconfirmedEndpoint() == isKept {
		return
	}
	s.editTask(t).EditWaits().UnconfirmedEndpoint = isKept
	if isKept {
		s.emitTask(t, "task.ready", "unconfirmed: most agents are unreachable, so the Mesos master may be cut off", "")
	} else {
		s.emitTask(t, "task.unready", "", "")
	}
}

// dropReusedEndpoints keeps requests for an unreachable task from going to a new one that gets its address.
func (s *state) dropReusedEndpoints(launched *task) {
	for _, port := range launched.rec.Ports {
		for _, old := range s.unreachable.byAddress[hostPort{launched.rec.Host, port}] {
			s.setUnconfirmedEndpoint(old, false)
			s.editTask(old).EditWaits().WasServing = false
			s.touch(old.job)
		}
	}
}

// confirmEndpoint handles an unconfirmed endpoint whose task is back. Routing has had it all along.
func (ts *tasks) confirmEndpoint(t *task) {
	t.announced = !t.isWithheld()
	ts.maybeMarkReady(t)
	if !t.rec.Ready {
		t.announced = false
		ts.emitTask(t, "task.unready", t.rec.GetReadyCheck(), "")
	}
}
