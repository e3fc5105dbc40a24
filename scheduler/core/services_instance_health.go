package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/disruption"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file asks package service about single tasks and instances, and adds what only the leader knows.

func (s *state) routeOf(t *task) service.Route { return service.RouteOf(t.job.rec, s.absent, t.rec) }

// instanceHealth returns the health of an instance, by the task that is closest to serving it.
func (s *state) instanceHealth(slot *slot) instance.Health {
	if len(slot.live) == 0 {
		return instance.Missing
	}
	const usualTasks = 4 // fit on the stack
	tasks := make([]*record.Task, 0, usualTasks)
	for _, t := range slot.live {
		tasks = append(tasks, t.rec)
	}
	in := service.InstanceOf(slot.live[0].job.rec, s.absent, tasks[0].Instance, tasks)
	if in.Task == nil || in.Route.IsWithheld {
		return instance.Missing
	}
	health, _ := s.healthOf(slot.live[slices.Index(tasks, in.Task)])
	return health
}

// healthOf is service.HealthOf for a live task of a service, which may be nil.
func (s *state) healthOf(t *task) (health instance.Health, until int64) {
	if t == nil {
		return instance.Missing, 0
	}
	timing := service.Timing{Now: s.now, Deadline: t.job.target().class.spec.Update.Deadline.Millis()}
	switch {
	case t.launched() || t.stopping():
		timing.ObservedSince = max(t.job.slot(t.rec.Instance).unreadyAt, s.mesos.since)
	case t.rec.QuickFailures == 0 && s.lacksAgentsInOutage(t.job):
		return instance.Starting, 0 // its wait says nothing about it
	default:
		timing.ObservedSince = s.since()
		timing.QueuedAt = s.placeFreedAt(t)
		timing.LacksAgent = t.foundNoRoom || s.hasUnreachableVolume(t) || s.awaitsDecision(t)
	}
	return service.HealthOf(t.rec, s.routeOf(t), timing)
}

// placeFreedAt returns until when a pending task may have waited for the place of the one that it restarts.
func (s *state) placeFreedAt(t *task) int64 {
	slot := t.job.slot(t.rec.Instance)
	hasPlace := func(old *task) bool {
		isExiting := old.rec.Exited && old.hasServed()
		return old.class.version() == t.class.version() && (old.rec.Ready || isExiting)
	}
	if slot.find(hasPlace) != nil {
		return s.now
	}
	if state := slot.state(); state.Served == t.class.version() {
		return state.LeftAt
	}
	return 0
}

// watchHealth returns the health of a task, which may be nil, and reconciles its job when that changes by itself.
func (s *state) watchHealth(t *task) instance.Health {
	health, until := s.healthOf(t)
	if until != 0 {
		s.touchAt(t.job, until)
	}
	return health
}

// isBrokenOrAway reports whether an instance is broken or away, once it has had the time of an ordinary start.
func (s *state) isBrokenOrAway(slot *slot) bool {
	health := s.watchHealth(slot.newest())
	return health.IsBroken() || health == instance.Away
}

func (s *state) isCrashLooping(t *task) bool {
	health, _ := s.healthOf(t)
	return health == instance.CrashLooping
}

// isDisconnected reports whether the master has no contact with a task's agent. Mesos takes minutes to report such a
// task as unreachable.
func (s *state) isDisconnected(t *task) bool { return t.launched() && !s.isConfirmed(t) }

// isConfirmed reports whether Mesos vouches for the state of a task: its agent is connected, and has reregistered since
// the last failover of the master.
func (s *state) isConfirmed(t *task) bool { return s.routeOf(t).Contact == service.Confirmed }

// serves reports whether clients can count on a task. Being ready includes its ServerSet and its load balancer.
func (s *state) serves(t *task) bool { return s.routeOf(t).Serves() }

func (s *state) hasUnreachableVolume(t *task) bool {
	isUnreachable := func(v *volume) bool { return v.isNeeded() && v.rec.UnreachableAt != 0 }
	return t.class.isStateful() && slices.ContainsFunc(s.storage.byJob[t.rec.Job].attached(t.rec.Instance), isUnreachable)
}

// isAvailable reports whether an instance is healthy. It is fast for the steady ones.
func (s *state) isAvailable(j *job, number uint32) bool {
	if _, isSteady := j.steadyOn(number); isSteady && !j.hasWithheldSet() && len(s.absent) == 0 {
		return true
	}
	return s.instanceHealth(j.slot(number)) == instance.Healthy
}

// unavailableLimit returns how many of n instances may be unavailable after a stop that is not for an update.
func (j *job) unavailableLimit(n int) int { return n - j.target().class.spec.Keeps(n) }

// mayEvict reports whether the disruption budget of a service can spare an instance that works.
func (s *state) mayEvict(j *job, number uint32) bool {
	n := int(j.rec.Instances)
	budget := disruption.Budget{Limit: j.unavailableLimit(n)}
	for position := range n {
		if other := j.rec.InstanceAt(position); other != number && !s.isAvailable(j, other) {
			budget.Instances[disruption.Down]++
		}
	}
	return budget.Allows(disruption.Stop{Purpose: disruption.Eviction, Instance: disruption.Available})
}
