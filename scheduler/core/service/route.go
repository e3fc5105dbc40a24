package service

import "github.com/perigee-sched/perigee/scheduler/record"

const (
	pending     = record.TaskState_TASK_STATE_PENDING
	running     = record.TaskState_TASK_STATE_RUNNING
	killing     = record.TaskState_TASK_STATE_KILLING
	unreachable = record.TaskState_TASK_STATE_UNREACHABLE
)

// Route says whether requests reach a task. RoutingDeploy has the settings by which they do.
type Route struct {
	// IsEndpoint means that routers have it. That includes unconfirmed tasks, and unreachable ones in a mass outage.
	IsEndpoint bool
	// IsRunning means that its main process runs, and should continue.
	IsRunning bool
	// IsReady means that it passes its checks, and is in its ServerSet and its load balancer unless it is withheld.
	IsReady bool
	// IsJoining means that it is ready as soon as its ServerSet and its load balancer have it.
	IsJoining bool
	// IsWithheld means that it is in the set of a blue-green deploy that is not in the endpoints.
	IsWithheld bool
	// GetsTraffic is record.Job.GetsTraffic. It is the opposite of IsWithheld, except while the sets are switched.
	GetsTraffic bool
	// IsSurplus means that the service no longer has its instance.
	IsSurplus bool
	Contact   Contact
}

// RouteOf returns the route of a task. job is nil if it has been removed.
func RouteOf(job *record.Job, absent AbsentAgents, t *record.Task) Route {
	if t.State.Terminal() {
		return Route{}
	}
	r := Route{IsRunning: t.State == running && t.StopAt == 0 && !t.Withdrawn, Contact: absent[t.Agent].Contact}
	if t.State == unreachable {
		r.Contact = Unreachable
	}
	if job != nil && t.Run == "" {
		r.IsWithheld = job.IsWithheld(t)
		r.GetsTraffic = job.GetsTraffic(t)
		r.IsSurplus = !job.HasInstance(t.Instance)
	}
	r.IsReady = r.IsRunning && t.Ready
	r.IsJoining = r.IsRunning && t.Proven
	r.IsEndpoint = !r.IsWithheld && (r.IsReady || t.IsUnconfirmedEndpoint())
	return r
}

// Serves reports whether clients can count on the task: it is a ready endpoint, and Mesos vouches for that.
func (r Route) Serves() bool { return r.IsEndpoint && r.Contact == Confirmed }

// IsReadyEndpoint reports whether the task served when Mesos last reported on it.
func (r Route) IsReadyEndpoint() bool { return r.IsEndpoint && r.IsReady }

// CountsAsReady reports whether users see the task as ready. A failover of the master changes nothing for them.
func (r Route) CountsAsReady() bool { return r.IsReadyEndpoint() && r.Contact != Disconnected }

// IsUnconfirmed reports whether the task's state is only the last known one.
func (r Route) IsUnconfirmed() bool { return r.Contact == Recovered || r.Contact == Disconnected }
