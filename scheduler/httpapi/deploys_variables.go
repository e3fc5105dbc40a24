package httpapi

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// storedVariables returns the record of the variables in a request, which is nil if that has no such field.
func storedVariables(v api.Variables) *record.Variables {
	if v == nil {
		return nil
	}
	return &record.Variables{Values: v}
}

func storedVariablesByJob(all map[string]api.Variables) map[string]*record.Variables {
	stored := make(map[string]*record.Variables, len(all))
	for job, v := range all {
		stored[job] = storedVariables(v)
	}
	return stored
}

// visibleVariables returns the variables that have made a spec of a job, as c may see them. It returns nil if none are
// stored, or if c needs a mask for them and the spec is unknown.
func (c *caller) visibleVariables(job string, stored *record.Variables, canonical []byte) *api.DeployVariables {
	if stored == nil {
		return nil
	}
	if len(stored.Values) == 0 {
		return &api.DeployVariables{Values: api.Variables{}}
	}
	if c.unrestricted || c.MayJob(access.Deployer, job) {
		return &api.DeployVariables{Values: stored.Values}
	}
	spec, err := api.ParseSpec(canonical)
	if err != nil {
		return nil
	}
	return api.Variables(stored.Values).ShownWith(spec, c.visibleSpec(*spec))
}

// variablesOf returns the visible variables of a deploy, which may be nil.
func (c *caller) variablesOf(d *record.Deploy) *api.DeployVariables {
	return c.visibleVariables(d.GetJob(), d.GetVariables(), d.GetSpec())
}

// addVariables fills in the variables of some jobs of a view.
func addVariables(ctx context.Context, v *engine.View, jobs []api.Job) {
	c, waiting := callerOf(ctx), waitingMembers(v)
	for i := range jobs {
		r := v.Job(jobs[i].Job)
		successful, requested := v.SuccessfulDeploy(r), v.Deploy(r.Key, r.Deploy)
		if latest := v.Deploy(r.Key, r.LastDeploy); latest.GetState() == record.DeployState_DEPLOY_STATE_IN_PROGRESS {
			requested = latest // which may still await update.before
		}
		out := &api.JobVariables{Deploy: successful.GetNumber(), Successful: c.variablesOf(successful),
			Requested: c.variablesOf(requested), Deploying: !requested.GetState().Terminal()}
		if m := waiting[r.Key]; m != nil {
			out.Requested = c.visibleVariables(m.Job, m.Variables, m.Spec)
			out.Deploying = true
		}
		jobs[i].Variables = out
	}
}

// waitingMembers returns the members that groups have yet to deploy, by job.
func waitingMembers(v *engine.View) map[string]*record.GroupMember {
	waiting := map[string]*record.GroupMember{}
	for g := range v.Groups {
		for _, m := range g.Members {
			if g.State == record.DeployState_DEPLOY_STATE_IN_PROGRESS && !m.Began && m.SupersededBy == "" {
				waiting[m.Job] = m
			}
		}
	}
	return waiting
}
