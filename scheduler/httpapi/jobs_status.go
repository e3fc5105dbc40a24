package httpapi

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func matchesStatus(filter, status string) bool {
	return filter == status || filter == "idle" && (status == "succeeded" || status == "cancelled")
}

func (s *handlerDeps) isProduction(job string) bool {
	return slices.Contains(s.Production, api.JobKey(job).Stage())
}

// deployFailures describes the jobs whose deploy or scaling has failed, and that have not recovered. The list is never
// nil, so that the response always has the field.
func (s *handlerDeps) deployFailures(v *engine.View, jobs ...string) []string {
	all := []string{}
	for _, key := range jobs {
		r := v.Job(key)
		if scaling := r.GetScaling(); scaling != nil && scaling.State != record.DeployState_DEPLOY_STATE_FAILED {
			continue
		}
		if failure := cmp.Or(s.deployFailure(v, r), scalingFailure(r)); failure != "" {
			all = append(all, failure)
		}
	}
	return all
}

// deployFailure is api.Job.DeployFailure for a record, which may be nil.
func (s *handlerDeps) deployFailure(v *engine.View, r *record.Job) string {
	if v.Deploy(r.GetKey(), r.GetLastDeploy()).GetState() != record.DeployState_DEPLOY_STATE_FAILED {
		return ""
	}
	f := s.finder.FactsOf(v, r)
	d := s.apiDeploy(v, f.Latest, r, f.Tasks)
	j := api.Job{Job: r.Key, Deploy: r.Deploy, LatestDeploy: &d, Paused: r.Paused, Instances: d.Instances,
		Tasks: f.Tasks.Counts}
	return j.DeployFailure()
}

func scalingFailure(r *record.Job) string {
	repeatsDeploy := r.GetScaling().GetDeploy() != 0 // which reports its own outcome
	if repeatsDeploy || r.GetScaling().GetState() != record.DeployState_DEPLOY_STATE_FAILED {
		return ""
	}
	return fmt.Sprintf("%s has this spec, but %s; `perigee explain %[1]s` says why", r.Key, r.Scaling.Reason)
}

func unconfirmedTasks(v *engine.View, job string) (all []api.UnconfirmedTask) {
	if len(v.AbsentAgents()) == 0 {
		return nil
	}
	r := v.Job(job)
	v.JobTasks(job, "", func(t *record.Task) bool {
		if v.Route(r, t).IsUnconfirmed() {
			u := api.UnconfirmedTask{ID: t.Id, Run: t.Run, Host: t.Host, Ready: t.Ready}
			if t.Run == "" {
				u.Instance = new(int(t.Instance))
			}
			all = append(all, u)
		}
		return true
	})
	return all
}

// runState returns the state of a live run, and its reason. Core keeps the runs beyond max_running active, so that they
// keep their place in the queue.
func (s *handlerDeps) runState(v *engine.View, r *record.Run) (state, reason string) {
	if r.State == record.RunState_RUN_STATE_ACTIVE && v.Task(r.Task).GetState() == record.TaskState_TASK_STATE_PENDING {
		j := v.Job(r.Job)
		p := s.specs.Get(v.Deploy(r.Job, j.GetDeploy()))
		if p != nil && p.Spec.MaxRunning > 0 && s.finder.FactsOf(v, j).Placed >= int64(p.Spec.MaxRunning) {
			reason = fmt.Sprintf("waits for another run to end: max_running is %d", p.Spec.MaxRunning)
			if r.Stayed {
				reason += "; " + r.Reason
			}
			return "waiting", reason
		}
	}
	reason = r.Reason
	if n := v.Task(r.Task).GetNoOutputs(); n > 0 && reason == "" {
		reason = english.Count(int(n), "output") + " could not be uploaded"
	}
	return enumName(runStates, int32(r.State)), reason
}
