package httpapi

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// scaleStatusOf returns the verdict that `perigee scale --wait` waits for. j has the counts.
func scaleStatusOf(v *engine.View, r *record.Job, j *api.Job) *api.ScaleStatus {
	status := &api.ScaleStatus{State: api.DeployInProgress}
	status.Ready, status.Surplus = countInstances(v, r)
	if status.Ready < j.Instances {
		status.Reason = scaleObstacle(v, r, j.Tasks.Failing)
	} else if status.Surplus == 0 {
		status.State = api.DeploySucceeded
	}
	if status.Reason != "" {
		status.State = api.DeployFailed
	}
	return status
}

// countInstances counts the instances that serve, and the live tasks of instances that the service no longer has.
// As in the job's counts, a task is not ready on a disconnected agent, but stays ready through a master failover.
func countInstances(v *engine.View, r *record.Job) (ready, surplus int) {
	serves := make([]bool, r.Instances)
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		position, isWanted := r.PositionOf(t.Instance)
		if !isWanted && !t.State.Terminal() {
			surplus++
		}
		if isWanted && !serves[position] && v.Route(r, t).CountsAsReady() {
			serves[position] = true
			ready++
		}
		return true
	})
	return ready, surplus
}

// scaleObstacle returns why waiting for the missing instances of a service is pointless, or "".
func scaleObstacle(v *engine.View, r *record.Job, crashLooping int) string {
	switch target := v.Deploy(r.Key, r.Deploy); {
	case target.AwaitsBefore() && target.State.Terminal():
		return "no instance starts until update.before has succeeded: deploy it again"
	case r.Paused:
		return "paused"
	case crashLooping > 0:
		return english.Plural(crashLooping, "instance is", "instances are") + " crash-looping"
	}
	return ""
}
