// Package plan predicts the effect of deploying a spec: which fields change, which instances are replaced, in which
// order, whether the cluster has capacity for it now, and which warnings apply. It changes nothing.
//
// It only analyzes and describes. Package admit decides whether a spec may run, core applies it, placement.Trial
// decides where tasks go, and package steps divides a deploy into deploy steps. The HTTP route belongs to the API
// server.
//
// Like core, it is pure: the result depends only on the arguments.
package plan

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// State is the durable state that a plan reads: *engine.View.
type State interface {
	Job(key string) *record.Job
	Deploy(job string, number uint32) *record.Deploy
	Rollout(job string) *record.Rollout
	JobTasks(job, from string, yield func(*record.Task) bool)
	Instances(job string, yield func(*record.Instance) bool)
	Jobs(from string, yield func(*record.Job) bool)
	Quotas(yield func(*record.Quota) bool)
	JobVolumes(job string, yield func(*record.Volume) bool)
	Estimates(job string, yield func(*record.Estimate) bool)
}

// Of returns the plan for deploying a valid spec, assuming that it is admitted, given the durable state and an
// observation of the cluster. images has the image settings of the job and its task jobs, by name. more lists the
// changes that are not in the spec. Once cancelled returns an error, Of returns an incomplete plan.
func Of(
	cancelled func() error, s State, o *core.Observed, spec *api.Spec, images map[string]*api.ImageConfig,
	more ...api.SpecChange,
) api.Plan {
	p := newPlanner(s, o, spec, images)
	p.compare(spec, more)
	if p.changesKind() {
		return p.Plan // all other differences follow from that
	}
	if spec.Kind == api.KindWorkflow {
		p.planWorkflow(cancelled)
		return p.Plan
	}
	if spec.PerAgent {
		p.planPerAgent()
	} else {
		p.countScaling()
		p.planRestarts()
		p.checkUnavailable() // the trial empties the slots
		p.simulatePlacement()
	}
	p.describeContainers()
	p.describeVolumes()
	p.estimateMemory()
	p.addWarnings()
	p.planBefore(cancelled)
	return p.Plan
}

// planner is an unfinished plan with its inputs.
type planner struct {
	api.Plan
	state    State
	observed *core.Observed
	images   map[string]*api.ImageConfig

	job       *record.Job // nil if the plan creates it
	submitted *api.Spec   // as the user wrote it
	spec      api.Spec    // with defaults, and with the number of instances that there would be
	old       *api.Spec   // spec of the current deploy, likewise; nil if there is none
	slots     []slot      // of a service, by instance
	mixed     bool        // some instances run another spec than the job's current one

	endsTimedScale    bool
	inheritsStopFirst bool // see Rollout.stops_first
}

func newPlanner(s State, o *core.Observed, spec *api.Spec, images map[string]*api.ImageConfig) *planner {
	p := &planner{
		Plan:      api.Plan{Job: spec.Job},
		state:     s,
		observed:  o,
		images:    images,
		job:       s.Job(spec.Job),
		submitted: spec,
	}
	p.spec = p.withImageHealth().WithDefaults()
	return p
}

// fullSpec returns the spec of a deploy as core runs it, or nil if the deploy is gone or cannot be read.
func fullSpec(d *record.Deploy) *api.Spec {
	spec, err := api.ParseSpec(d.GetSpec())
	if err != nil {
		return nil
	}
	return new(spec.WithImageHealth(api.ParseImageConfig(d.Image)).WithDefaultsOf(d.Edition()))
}

// defaults returns the edition of defaults that the deploy would have.
func (p *planner) defaults() api.DefaultsEdition {
	deploy := func(number uint32) *record.Deploy { return p.state.Deploy(p.Job, number) }
	return steps.DefaultsAfter(p.job, p.From, new(p.withImageHealth()), deploy, fullSpec)
}

// withImageHealth returns the submitted spec with the health checks of its images, but without defaults.
func (p *planner) withImageHealth() api.Spec {
	return p.submitted.WithImageHealth(cmp.Or(p.images[p.Job], &api.ImageConfig{}))
}

// slot is an instance with its live, placed tasks.
type slot struct{ tasks []*record.Task }

// compare sets the plan's changes and its action.
func (p *planner) compare(submitted *api.Spec, more []api.SpecChange) {
	if p.job == nil {
		p.Action = api.PlanCreate
		if p.spec.Autoscale != nil {
			p.spec.Instances = new(p.spec.InitialInstances())
		}
		return
	}
	p.readTasks()
	rollout := p.state.Rollout(p.Job)
	p.From = p.job.RequestedDeploy(rollout)
	target := p.state.Deploy(p.Job, p.From)
	p.mixed = rollout == nil && (p.mixed || target.AwaitsBefore())
	edition := p.defaults()
	p.spec = p.withImageHealth().WithDefaultsOf(edition)
	p.old = fullSpec(target)
	var current *api.Spec // with the number of instances of its file
	if p.old != nil {
		current = new(*p.old)
	}
	if p.spec.Kind == api.KindService {
		wanted := int(p.job.Instances)
		if rollout.IsBefore() && rollout.InstancesAfter != nil {
			wanted = int(*rollout.InstancesAfter)
		}
		if submitted.Instances != nil && p.job.KeepsTimedScale(current, *submitted.Instances) {
			wanted = int(p.job.Instances)
			p.spec.Instances = new(wanted)
		}
		if submitted.Instances == nil && !submitted.PerAgent {
			kept := &record.Job{Instances: uint32(wanted), Timed: p.job.Timed, Autoscaling: p.job.Autoscaling}
			p.spec.Instances = new(steps.KeptInstances(kept, &p.spec))
		}
		if p.old != nil && !p.old.PerAgent {
			p.old.Instances = &wanted // scaling is not a deploy
		}
	}
	switch {
	case p.changesKind():
		p.Changes = []api.SpecChange{{Field: "kind", Old: string(p.old.Kind), New: string(p.spec.Kind)}}
		p.Fit.Summary = "not checked"
	case p.old != nil:
		next := p.withImageHealth()
		next.Instances = p.spec.Instances
		p.Changes = slices.Concat(api.DiffOf(target.Edition(), *p.old, next), more,
			api.DefaultChanges(next, target.Edition(), edition))
	}
	if isRepeated := rollout.IsBefore() && len(p.Changes) == 0; !isRepeated {
		p.Warnings = steps.TimedScaleWarnings(p.job, current, submitted)
		p.endsTimedScale = steps.EndsTimedScale(p.job, current, submitted)
	}
	p.Action = p.action(target)
	p.checkOverlap()
}

// action classifies the change, by the same rules as core.
func (p *planner) action(target *record.Deploy) api.PlanAction {
	only := func(fields ...string) bool {
		return !slices.ContainsFunc(p.Changes, func(c api.SpecChange) bool { return !slices.Contains(fields, c.Field) })
	}
	service := p.spec.Kind == api.KindService
	restarts := slices.ContainsFunc(p.Changes, func(c api.SpecChange) bool { return c.Restart })
	switch {
	case p.old == nil || p.mixed:
		return api.PlanDeploy
	case len(p.Changes) == 0 && !p.endsTimedScale:
		return api.PlanNone
	case service && only("instances"):
		return api.PlanScale
	case service && !restarts && steps.AllowsInPlace(target):
		return api.PlanInPlace
	}
	return api.PlanDeploy
}

// changesKind reports whether the spec would change the kind of the job.
func (p *planner) changesKind() bool { return p.old != nil && p.old.Kind != p.spec.Kind }

// readTasks collects the live tasks of each instance, and detects whether they run different specs.
func (p *planner) readTasks() {
	target := p.generation(p.job.Deploy)
	p.state.JobTasks(p.Job, "", func(t *record.Task) bool {
		if t.State.Terminal() || t.IsPresumedLost() || t.Run != "" {
			return true
		}
		for int(t.Instance) >= len(p.slots) {
			p.slots = append(p.slots, slot{})
		}
		if t.Agent != "" {
			p.slots[t.Instance].tasks = append(p.slots[t.Instance].tasks, t)
		}
		p.mixed = p.mixed || t.StopAt == 0 && p.generation(t.Deploy) != target
		return true
	})
	p.state.Instances(p.Job, func(i *record.Instance) bool {
		p.mixed = p.mixed || i.HasNewerVolumes(target)
		return true
	})
}

// generation returns the generation of a deploy. Deploys with the same one have interchangeable tasks.
func (p *planner) generation(number uint32) uint32 {
	if d := p.state.Deploy(p.Job, number); d != nil {
		return d.TaskGeneration()
	}
	return number
}

// desiredInstances returns how many instances the service would have, and currentInstances how many it should have now.
func (p *planner) desiredInstances() int {
	if p.spec.Instances == nil {
		return 0
	}
	return *p.spec.Instances
}

func (p *planner) currentInstances() int {
	if p.job == nil || p.spec.Kind != api.KindService || p.state.Deploy(p.Job, p.job.Deploy).AwaitsBefore() {
		return 0
	}
	return int(p.job.Instances)
}

// isPaused reports whether nothing would start because the job is paused.
func (p *planner) isPaused() bool { return p.job != nil && p.job.Paused }

func (p *planner) isProduction() bool {
	_, stage, _ := api.JobKey(p.Job).Split()
	return slices.Contains(p.observed.Production, stage)
}

func (p *planner) countScaling() {
	if p.Action != api.PlanNone {
		p.Starts, p.Stops = max(p.desiredInstances()-p.currentInstances(), 0),
			max(p.currentInstances()-p.desiredInstances(), 0)
	}
}

// policy returns how the deploy would move instances.
func (p *planner) policy() *steps.Policy {
	return steps.PolicyOf(&p.spec, &record.Deploy{From: p.From}, &record.Rollout{StopsFirst: p.inheritsStopFirst})
}

// planRestarts lists the instances that each deploy step would replace. It includes named steps of a canary even if
// they replace none.
func (p *planner) planRestarts() {
	if p.Action != api.PlanDeploy || p.spec.Kind != api.KindService || p.isPaused() || p.desiredInstances() == 0 {
		return
	}
	moved := 0
	for _, step := range p.policy().All(p.desiredInstances()) {
		b := newBatch(step)
		for ; moved < min(step.Target(), p.currentInstances()); moved++ {
			b.Instances = append(b.Instances, moved)
		}
		if len(b.Instances) > 0 || b.Step != "" {
			p.Restarts = append(p.Restarts, b)
		}
	}
}

// newBatch describes a deploy step, without its instances.
func newBatch(step steps.Step) api.PlanBatch {
	b := api.PlanBatch{Step: step.Name, Instances: []int{}, Manual: step.Manual}
	if step.Bake != 0 {
		b.Bake = step.Bake.String()
	}
	return b
}
