package service

import "github.com/perigee-sched/perigee/scheduler/record"

// Instance is one instance of a service.
type Instance struct {
	Number uint32
	// Task is the live task that is closest to serving it, or nil. Route is that task's.
	Task  *record.Task
	Route Route
	// Tasks has its live tasks, and the ended ones that are still kept, in the order of their attempts.
	Tasks []*record.Task
}

// InstanceOf describes the instance that has these tasks, which are in the order of their attempts.
func InstanceOf(job *record.Job, absent AbsentAgents, number uint32, tasks []*record.Task) Instance {
	in, best := Instance{Number: number, Tasks: tasks}, givenUp
	for _, t := range tasks {
		if t.State.Terminal() {
			continue
		}
		route := RouteOf(job, absent, t)
		if c := closenessOf(t, route); c >= best {
			in.Task, in.Route, best = t, route, c
		}
	}
	return in
}

// closeness orders the tasks of an instance by how close they are to serving it.
type closeness int

const (
	givenUp closeness = iota
	leaving
	withheld
	standby
	starting
	interrupted
	unconfirmed
	serving
)

func closenessOf(t *record.Task, route Route) closeness {
	switch {
	case route.Serves():
		return serving
	case route.IsReadyEndpoint():
		return unconfirmed
	case t.IsPresumedLost():
		return givenUp
	case t.StopAt != 0:
		return leaving
	case route.IsWithheld && route.IsReady:
		return standby
	case route.IsWithheld:
		return withheld
	case MayServeAgain(t):
		return interrupted
	}
	return starting
}

// MayServeAgain reports whether a live task has been ready, and still stands for its instance.
func MayServeAgain(t *record.Task) bool {
	mayReturn := t.IsUnready() || t.Proven || t.State == unreachable
	isCrashing := t.Exited // its end decides which version restarts
	return t.ReadyAt != 0 && (mayReturn || isCrashing)
}

// Blocker returns what keeps the instance from serving.
func (in Instance) Blocker() Blocker { return BlockerOf(in.Task, in.Route) }

// LastEnded returns the task that ended last among those that match, or nil.
func (in Instance) LastEnded(matches func(*record.Task) bool) (last *record.Task) {
	for _, t := range in.Tasks {
		if t.State.Terminal() && t.EndedAt >= last.GetEndedAt() && matches(t) {
			last = t
		}
	}
	return last
}

// UnplacedSince returns since when the instance has waited for an agent, in Unix ms. That is in the future during a
// backoff, and 0 if it has a task on an agent, or none at all.
func (in Instance) UnplacedSince() (since int64) {
	for _, t := range in.Tasks {
		switch {
		case t.State.Terminal(), t.IsPresumedLost():
		case t.Agent != "":
			return 0
		case since == 0:
			since = max(t.CreatedAt, t.NotBefore)
		}
	}
	return since
}

// UnreadySince returns since when an instance without a ready endpoint has had none, in Unix ms.
func (in Instance) UnreadySince(job *record.Job) int64 {
	var waitingSince, lastLoss int64
	for _, t := range in.Tasks {
		lastLoss = max(lastLoss, t.UnreadyAt)
		isWaiting := !t.State.Terminal() && t.StopAt == 0
		if isWaiting && (waitingSince == 0 || t.UnreadySince() < waitingSince) {
			waitingSince = t.UnreadySince()
		}
	}
	switch {
	case waitingSince != 0:
		return waitingSince
	case in.Task != nil:
		return max(lastLoss, in.Task.UnreadySince())
	}
	return max(lastLoss, job.CreatedAt, job.UpdatedAt) // a scale or resume may have just added it
}
