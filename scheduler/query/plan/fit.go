package plan

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// wave is the tasks that wait for placement together.
type wave struct {
	first, last int // instances; unused for a run
	size        int
	placed      int
}

// startsTasks reports whether the plan has anything to place.
func (p *planner) startsTasks() bool {
	switch {
	case p.Action == api.PlanNone || p.isPaused():
		return false
	case p.spec.Kind != api.KindService:
		return p.Action != api.PlanInPlace
	case p.keepsTasks():
		return p.desiredInstances() > p.currentInstances()
	}
	return p.desiredInstances() > 0
}

// simulatePlacement places the new tasks on the resources that are free now, wave by wave. Replaced tasks free capacity
// for the next wave.
func (p *planner) simulatePlacement() {
	p.Fit = api.PlanFit{Fits: true, Agents: len(p.observed.Agents), Summary: "nothing has to be placed"}
	if p.Action == api.PlanNone { // a trial would cost time for each agent
		return
	}
	f, err := p.newTrial()
	if err != nil { // a constraint of a newer version
		p.Fit.Fits, p.Fit.Summary = false, err.Error()
		return
	}
	if p.spec.IsStateful() && p.startsTasks() {
		p.simulateReservations(f)
		return
	}
	t := &trial{Trial: f, planner: p}
	for i, s := range p.slots {
		for _, task := range s.tasks {
			f.Count(task, t.keepsTasks())
		}
		if i >= p.desiredInstances() {
			t.vacate(i) // stops immediately
		} else if !t.keepsTasks() {
			t.vacateLeftovers(i)
		}
	}
	if stuck := t.placeAll(); stuck != nil {
		p.reportNoFit(f, *stuck)
		return
	}
	p.Fit.Room = p.Fit.Needs
	switch {
	case p.Fit.Needs == 0:
	case p.spec.Kind != api.KindService:
		p.Fit.Summary = "fits: a run can be placed now"
	case len(p.Fit.StopFirst) > 0:
		p.Fit.Summary = fmt.Sprintf("fits, but without surge capacity: %s", p.describeStopFirst())
	default:
		p.Fit.Summary = fmt.Sprintf("fits: at most %s started at once",
			english.Plural(p.Fit.Needs, "task is", "tasks are"))
	}
	if text := f.Preferences(); text != "" && p.Fit.Needs > 0 {
		p.Fit.Summary += "; " + text
	}
}

// newTrial returns a trial placement of the spec on the observed agents.
func (p *planner) newTrial() (*placement.Trial, error) {
	o := p.observed
	t, err := placement.NewTrial(o.Agents, o.Quotas, o.Overhead, &p.spec, p.runtime())
	if err == nil {
		t.CountPorts(p.allTasks)
		t.CountChecks(p.allTasks, p.specOf)
		p.addAffinityTasks(t)
	}
	return t, err
}

// reportNoFit records that not all tasks of a wave could be placed.
func (p *planner) reportNoFit(f *placement.Trial, w wave) {
	held := ""
	if !p.observed.Subscribed {
		held = core.NotConnected
	}
	reason := f.Explain(held)
	p.Fit.Fits, p.Fit.Needs, p.Fit.Room, p.Fit.Refused = false, w.size, w.placed, reason.Refused
	p.Fit.StopFirst = nil
	p.Fit.Summary = fmt.Sprintf("%d of %d tasks that start together can be placed", w.placed, w.size)
	switch {
	case p.spec.Kind != api.KindService:
		p.Fit.Summary = "a run cannot be placed now"
	case w.first == w.last:
		p.Fit.Summary = fmt.Sprintf("instance %d cannot be placed", w.first)
	case w.first > 0:
		p.Fit.Summary += fmt.Sprintf(" (instances %d to %d)", w.first, w.last)
	}
	p.Fit.Summary += ": " + reason.Summary
	if reason.Nearest != "" {
		p.Fit.Summary += "; closest match is " + reason.Nearest
	}
}

// describeStopFirst describes the instances that stop first to free capacity for their new tasks.
func (p *planner) describeStopFirst() string {
	n := len(p.Fit.StopFirst)
	if n == 1 {
		return fmt.Sprintf("instance %d stops before its new task starts", p.Fit.StopFirst[0])
	}
	limit := "one"
	if unavailable := p.spec.Update.UnavailableOf(p.desiredInstances(), n); unavailable > 1 {
		limit = fmt.Sprintf("at most %d", unavailable)
	}
	return fmt.Sprintf("%d instances stop before their new tasks start, %s at a time", n, limit)
}

// trial tries out a plan.
type trial struct {
	*placement.Trial
	*planner
	isBlocked bool // some task could not stop
}

// placeAll places the tasks of the plan. It returns the wave that does not fit, or nil.
func (t *trial) placeAll() *wave {
	n := t.desiredInstances()
	switch {
	case !t.startsTasks():
		return nil
	case t.spec.Kind != api.KindService:
		t.Fit.Needs = 1
		if !t.Place() {
			return &wave{size: 1}
		}
		return nil
	case t.keepsTasks():
		return t.newBatchTrial(n, n).run(t.currentInstances(), n)
	}
	for _, step := range t.policy().All(n) {
		if stuck := t.newBatchTrial(n, step.Target()-step.Before()).run(step.Before(), step.Target()); stuck != nil {
			return stuck
		}
	}
	return nil
}

// tasksOf returns the launched tasks of an instance.
func (t *trial) tasksOf(instance int) []*record.Task {
	if instance >= len(t.slots) {
		return nil
	}
	return t.slots[instance].tasks
}

// vacate ends the tasks of an instance that has a slot.
func (t *trial) vacate(instance int) {
	for _, task := range t.slots[instance].tasks {
		t.Vacate(task, t.keepsTasks(), t.specOf(task))
	}
	t.slots[instance].tasks = nil
}

// vacateLeftovers ends the tasks of an instance that are stopping, or that a new deploy stops at once: a blue-green set
// without traffic, and the unproven tasks of the deploy that it replaces.
func (t *trial) vacateLeftovers(instance int) {
	s := &t.slots[instance]
	s.tasks = slices.DeleteFunc(s.tasks, func(task *record.Task) bool {
		isUnproven := task.ReadyAt == 0 && t.job.Stable != 0 && t.generation(task.Deploy) > t.job.Stable
		isLeftover := task.StopAt != 0 || isUnproven || t.job.IsWithheld(task)
		if isLeftover {
			t.Vacate(task, false, t.specOf(task))
		}
		return isLeftover
	})
}

// keepsTasks reports whether the existing tasks continue.
func (p *planner) keepsTasks() bool { return p.Action != api.PlanDeploy }

// specOf returns the spec of a task, or nil if its deploy is gone or cannot be read. That must not fail the plan, since
// the task may belong to another job.
func (p *planner) specOf(t *record.Task) *api.Spec {
	d := p.state.Deploy(t.Job, t.Deploy)
	if d == nil {
		return nil
	}
	spec, err := api.ParseSpec(d.Spec)
	if err != nil {
		return nil
	}
	return spec
}
