package rollout

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	pending     = record.TaskState_TASK_STATE_PENDING
	running     = record.TaskState_TASK_STATE_RUNNING
	unreachable = record.TaskState_TASK_STATE_UNREACHABLE
)

// Evidence is what is known of an instance that is not ready on the version that it moves to.
type Evidence struct {
	Number uint32
	// Task is its live task of that version, Ended the one that ended last, and Old another live one. All may be nil.
	Task, Ended, Old *record.Task
	// AwaitsBalancer means that the service has a load balancer, which does not have Task.
	AwaitsBalancer bool

	// Only the leader knows the rest. Without it, the blocker is less specific, and Describe says the same.
	IsPerAgent bool
	IsAway     bool // of Task if that is launched, otherwise of any task or volume: its agent is not connected
	IsEvicted  bool
	IsInOutage bool // an outage keeps the service from starting tasks
	// OutlastsSystems means that the version has worked before, so it waits for as long as another system is down.
	OutlastsSystems bool
}

// Blocker returns what the instance waits for.
func (e *Evidence) Blocker() Blocker {
	t := e.Task
	switch {
	case t != nil && t.State != pending:
		return e.blockerOfLaunched()
	case t != nil && e.IsInOutage:
		return Outage
	case t != nil && service.OwnQuickFailures(t) > 0:
		return Crash
	case e.IsPerAgent && (t != nil || e.IsAway):
		return OwnAgent
	case e.IsAway:
		return AgentAway
	case e.IsEvicted:
		return Eviction
	case t != nil:
		return Capacity
	}
	return Turn
}

func (e *Evidence) blockerOfLaunched() Blocker {
	t := e.Task
	// A version that takes machines down must not get one after the other.
	hasLostAgentBefore := t.ReadyAt == 0 && t.Restarts > 0 && t.Pin == ""
	awaitsSystem := t.Proven || t.AwaitsCredentials()
	switch {
	case e.IsAway && e.IsPerAgent:
		return OwnAgent
	case e.IsAway && hasLostAgentBefore:
		return Crash
	case e.IsAway:
		return AgentAway
	case awaitsSystem && e.OutlastsSystems:
		return Dependency
	case t.Proven && e.AwaitsBalancer:
		return Balancer
	case t.Proven:
		return ServerSet
	}
	return Startup
}

// Context has what the words for an instance need besides its evidence.
type Context struct {
	Wait       *record.Wait // of the job; may be nil
	StopsFirst bool         // Task does not start before Old has ended
	IsOnly     bool         // the service has no other instance
	Rejection  string       // why the load balancer has rejected the last request
	Pending    func(*record.Task) string
}

// Describe words the blocker of the instance.
func (e *Evidence) Describe(c Context) string {
	keepsOld := e.Old != nil && e.Old.StopAt == 0
	if keepsOld && c.Wait != nil && (e.Task == nil || c.StopsFirst) {
		return c.Wait.Describe()
	}
	coarse := Evidence{Task: e.Task, AwaitsBalancer: e.AwaitsBalancer}
	switch coarse.Blocker() {
	case Turn:
		return e.describeTurn(c)
	case Balancer:
		return e.sentence("is waiting for its load balancer", c.Rejection)
	case ServerSet:
		return e.sentence("is waiting to be announced in ZooKeeper", "")
	case Startup:
		return e.describeLaunched(e.Task)
	default:
		return e.describePending(c, keepsOld)
	}
}

// sentence returns a statement about the instance, with a detail that may be empty.
func (e *Evidence) sentence(predicate, detail string) string {
	return strings.TrimSuffix(fmt.Sprintf("instance %d %s: %s", e.Number, predicate, detail), ": ")
}

func (e *Evidence) describeTurn(c Context) string {
	old := e.Old
	isStopping := old.GetStopAt() != 0
	isAway := old.GetState() == unreachable && (isStopping || c.StopsFirst)
	switch {
	case isAway, isStopping && old.Pin != "":
		return e.sentence("is waiting for its old task on "+old.Host+", which is "+record.StateName(old.State), "")
	case isStopping && !old.Overlapped:
		return e.sentence("is waiting for its old task to stop", "")
	case old != nil, e.Ended == nil:
		return e.sentence("has not been rolled out yet", "")
	}
	return e.describeLaunched(e.Ended)
}

func (e *Evidence) describePending(c Context, keepsOld bool) string {
	switch t, ended := e.Task, e.Ended; {
	case ended.GetFault() == record.Fault_FAULT_MACHINE:
		return e.sentence("is restarting after a fault of its machine", ended.Message)
	case t.QuickFailures == 1 && ended != nil:
		return e.sentence("is restarting", ended.Message)
	case t.QuickFailures > 1 && ended != nil:
		return e.sentence("is crash-looping", ended.Message)
	case c.IsOnly && keepsOld && c.Wait != nil:
		return c.Wait.Describe()
	}
	return e.sentence("is pending", c.Pending(e.Task))
}

func (e *Evidence) describeLaunched(t *record.Task) string {
	switch {
	case t.State == running && t.ReadyWait() != "":
		return e.sentence("is running, but "+t.ReadyWait(), "")
	case t.CheckFailure() != "":
		return e.sentence("is running, but "+t.CheckFailure(), "")
	case t.IsUnhealthy():
		return e.sentence("is unhealthy", t.Message)
	case t.State == running && t.Check != "":
		return e.sentence("is running, but its health check fails", t.Check)
	case t.State == running && !t.Ready:
		return e.sentence("is running, but is not ready yet", t.Message)
	}
	return e.sentence("is "+record.StateName(t.State), t.Message)
}
