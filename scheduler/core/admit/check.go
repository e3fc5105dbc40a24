package admit

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Action is the operation that a request performs on a job.
type Action uint8

// The actions. Each rule lists the ones that it applies to.
const (
	Deploy      Action = 1 << iota
	StartGroup         // a deploy group is submitted; each member is checked
	BeginMember        // a group in progress reaches one of its members
	Rollback
	Run // a run of an older deploy
	Scale
	OneOff       // a task beside the job, with a part of its spec
	BeginRollout // update.before has succeeded, and other jobs may have changed meanwhile
)

// Request is a job to admit.
type Request struct {
	Action Action
	Job    *Job
	Caller *Caller
	// Beside lists the jobs that are deployed together, in order, including this one. They count as deployed.
	Beside []*Unit
	// Pools has the pools that will be set first, by name.
	Pools map[string]*record.Pool
	// Supersede allows replacing a deploy in progress.
	Supersede bool
	// Instances overrides the number of instances; nil uses the spec's, or else the job's current one.
	Instances *int
	// Brief omits the details of a rejection that name other jobs, and take a pass over all of them.
	Brief bool
	// Preview means that nothing will be written. Viewers may request a preview.
	Preview bool
}

// Check returns the rejection of a request, or nil. Problems with the spec come first and are reported together, up to
// the limit of package strict. Of the conflicts, it returns the first in table order.
func Check(c Cluster, r Request) *Rejection {
	ch := &checker{Request: r, cluster: c, policy: c.Policy()}
	units := r.Job.units
	if r.Action&newSpec == 0 {
		units = r.Job.Units() // only a new spec runs update.before
	}
	if rejection := ch.problems(r.Job.Key(), units,
		func(rule *rule) bool { return rule.on&r.Action != 0 }); rejection != nil {
		return rejection
	}
	for _, rule := range rules {
		if rule.conflict == nil || rule.on&r.Action == 0 {
			continue
		}
		for _, u := range units {
			if rejection := rule.conflict(ch, u); rejection != nil {
				return rejection
			}
		}
	}
	return nil
}

// Screen applies the rules that must hold before the scheduler contacts any host that a spec names. Check applies them
// again.
func Screen(p *Policy, units []*Unit) *Rejection {
	ch := &checker{policy: p}
	return ch.problems(units[0].Spec.Job, units, func(rule *rule) bool { return rule.beforeLookups })
}

// checker holds the state of one call of Check.
type checker struct {
	Request
	cluster Cluster
	policy  *Policy
	beside  map[string]*api.Spec // built on first use
	absent  []api.Containerizer  // likewise
}

func (c *checker) problems(job string, units []*Unit, applies func(*rule) bool) *Rejection {
	var fields []api.ProblemField
	fatal := false
	for _, u := range units {
		if u.isBefore && len(fields) > 0 {
			break // it would repeat the problems that it inherits
		}
		for i := range rules {
			if rule := &rules[i]; rule.problems != nil && applies(rule) {
				if found := rule.problems(c, u); len(found) > 0 {
					fields, fatal = append(fields, Prefixed(u.Path(), found)...), fatal || rule.fatal
				}
			}
		}
		if len(fields) > strict.MaxProblems {
			break
		}
	}
	r := Invalid(job, fields)
	if r != nil {
		r.Fatal = fatal
	}
	return r
}

// specOf returns the spec that a job will have, or nil if it will not exist.
func (c *checker) specOf(job string) *api.Spec {
	if c.beside == nil {
		c.beside = make(map[string]*api.Spec, len(c.Beside))
		for _, u := range c.Beside {
			c.beside[u.Spec.Job] = u.Spec
		}
	}
	if spec := c.beside[job]; spec != nil {
		return spec
	}
	if state, ok := c.cluster.Job(job); ok && !state.Removing {
		return state.Spec
	}
	return nil
}

// current returns the spec that a unit's job has now, or nil.
func (c *checker) current(u *Unit) *api.Spec {
	state, _ := c.cluster.Job(u.Spec.Job)
	return state.Spec
}

// instancesOf returns how many instances a service will have.
func (c *checker) instancesOf(u *Unit) int {
	spec := u.Spec
	if c.Instances != nil {
		return *c.Instances
	}
	if spec.PerAgent {
		return c.agentsOf(u)
	}
	hasNumber := spec.Instances != nil && c.Action&newSpec != 0
	switch state, exists := c.cluster.Job(spec.Job); {
	case hasNumber && state.Record.KeepsTimedScale(state.Spec, *spec.Instances):
		return max(*spec.Instances, int(state.Record.Instances))
	case hasNumber:
		return *spec.Instances
	case !exists:
		return spec.InitialInstances()
	case spec.Autoscale != nil && state.Record.TimedScale() != nil:
		return max(state.Instances, spec.Autoscale.MinInstances())
	case spec.Autoscale != nil:
		return spec.Autoscale.Clamp(state.Instances)
	case state.Spec.Autoscale != nil:
		return max(state.Instances, spec.InitialInstances())
	default:
		return state.Instances
	}
}

// role returns the role that the caller needs for resources that the job shares with other stages. A viewer's plan is
// checked as if a deployer with the same stages had sent it.
func (c *checker) role() access.Role {
	if c.Preview && c.Caller != nil && !c.Caller.MayJob(access.Deployer, c.Job.Key()) {
		return access.Viewer
	}
	return access.Deployer
}

// mayChange reports whether the caller could make the same request for another job.
func (c *checker) mayChange(job string) bool {
	return c.Caller == nil || c.Caller.MayJob(c.role(), job)
}

// mayName reports whether a message may name a job. The message about a group's member is stored for all who see the
// group, so it names only jobs that they see too.
func (c *checker) mayName(job string) bool {
	if c.Action&(BeginMember|BeginRollout) != 0 {
		return record.SameStage(job, c.Job.Key())
	}
	return c.Caller.Sees(job)
}
