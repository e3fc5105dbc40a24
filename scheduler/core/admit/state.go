package admit

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// This file has the rules about the job that a unit replaces.

func sameOwner(c *checker, u *Unit) *Rejection {
	state, ok := c.cluster.Job(u.Spec.Job)
	switch {
	case !ok || state.Workflow == u.Workflow:
		return nil
	case u.Workflow == "":
		return OwnedBy(u.Spec.Job, state.Workflow)
	case u.isBefore:
		return conflict("%s, which update.before needs, is the name of another job: remove that first", u.Spec.Job)
	}
	return conflict("a task of %s would run as the job %s, but another job has that name: rename the task",
		u.Workflow, u.Spec.Job)
}

// OwnedBy rejects a change to a task job.
func OwnedBy(job, workflow string) *Rejection {
	if job == api.PartKey(workflow, api.BeforeTask) {
		return conflict("%s is deployed and removed with %s: change that instead", job, workflow)
	}
	return conflict("%s belongs to a task of the workflow %s: change that instead", job, workflow)
}

func sameKind(c *checker, u *Unit) *Rejection {
	if current := c.current(u); current != nil && current.Kind != u.Spec.Kind {
		return conflict("%s is a %s job and cannot become a %s job: remove it first",
			u.Spec.Job, current.Kind, u.Spec.Kind)
	}
	return nil
}

func notRemoving(c *checker, u *Unit) *Rejection {
	if state, _ := c.cluster.Job(u.Spec.Job); state.Removing {
		return conflict("%s is being removed: wait until it is gone", u.Spec.Job)
	}
	return nil
}

// notHeld rejects a deploy during a hold. A spec that starts no deploy passes, so that it can still scale the job.
func notHeld(c *checker, u *Unit) *Rejection {
	hold := c.cluster.DeployHold()
	if hold == "" || u.Workflow != "" {
		return nil
	}
	if c.Action == Deploy && c.current(u) != nil && !slices.ContainsFunc(c.Job.Units(), c.cluster.Differs) &&
		!c.cluster.IsMixed(u.Spec.Job) {
		return nil
	}
	return &Rejection{Detail: hold, Temporary: true}
}

func notDeploying(c *checker, u *Unit) *Rejection {
	state, _ := c.cluster.Job(u.Spec.Job)
	if state.MayReplaceDeploy(c.Supersede) || !c.cluster.Differs(u) {
		return nil
	}
	return Busy(u.Spec.Job, state.Rollout, c.cluster.Progress(u.Spec.Job))
}

// MayReplaceDeploy reports whether a new deploy may begin. It would stop the tasks that a rollback keeps for the
// clients of a ServerSet.
func (s Rollout) MayReplaceDeploy(supersede bool) bool {
	return s.Deploying == 0 || supersede && !s.AwaitsServerSet
}

// Busy rejects a second deploy while one is in progress.
func Busy(job string, state Rollout, progress string) *Rejection {
	r := conflict("deploy %d of %s is in progress (%s): wait for it, or supersede it", state.Deploying, job, progress)
	if state.AwaitsServerSet {
		r = conflict("deploy %d of %s is rolling back, and its ServerSet still lists its tasks: wait until ZooKeeper "+
			"accepts the change, or stop all tasks with `perigee pause %[2]s`", state.Deploying, job)
	}
	r.Deploy, r.Temporary = state.Deploying, true
	return r
}
