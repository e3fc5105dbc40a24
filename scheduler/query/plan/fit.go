package plan

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// wave is a group of tasks that are placed together. The old tasks of their instances end before or after
// that.
type wave struct {
	first, last int // instances; both are -1 for a run
	stopFirst   bool
	// maxStopFirst is how many instances at a time may stop their old task first, if there is no capacity for both
	// tasks.
	maxStopFirst int
}

func (w wave) size() int { return w.last - w.first + 1 }

// waves returns the groups of tasks that the plan has to place, in order.
func (p *planner) waves() []wave {
	switch {
	case p.Action == api.PlanNone || p.isPaused():
		return nil
	case p.spec.Kind != api.KindService:
		if p.Action == api.PlanInPlace {
			return nil
		}
		return []wave{{first: -1, last: -1}}
	case p.Action != api.PlanDeploy:
		return scaleUpWave(p.currentInstances(), p.desiredInstances())
	}
	n, moved := p.desiredInstances(), 0
	var list []wave
	policy := p.policy()
	for _, step := range policy.All(n) {
		target, replaced := step.Target(), min(step.Target(), p.currentInstances())
		limit, maxStopFirst := policy.MoveLimits(n, target-moved)
		if policy.StopFirst {
			limit, maxStopFirst = maxStopFirst, 0
		}
		for moved < replaced {
			w := wave{
				first:        moved,
				last:         min(moved+max(limit, 1), replaced) - 1,
				stopFirst:    policy.StopFirst,
				maxStopFirst: maxStopFirst,
			}
			list = append(list, w)
			moved = w.last + 1
		}
		list = append(list, scaleUpWave(moved, target)...)
		moved = max(moved, target)
	}
	return list
}

// scaleUpWave returns a wave of the instances that have no task yet.
func scaleUpWave(before, wanted int) []wave {
	if wanted <= before {
		return nil
	}
	return []wave{{first: before, last: wanted - 1}}
}

// simulatePlacement places the new tasks on the resources that are free now, wave by wave. Replaced tasks free capacity
// for the next wave.
func (p *planner) simulatePlacement() {
	waves := p.waves()
	p.Fit = api.PlanFit{Fits: true, Agents: len(p.observed.Agents), Summary: "nothing has to be placed"}
	f, err := p.newTrial()
	if err != nil { // a constraint of a newer version
		p.Fit.Fits, p.Fit.Summary = false, err.Error()
		return
	}
	if p.spec.IsStateful() && len(waves) > 0 {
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
		}
	}
	for _, w := range waves {
		placed := t.place(w)
		p.Fit.Needs = max(p.Fit.Needs, w.size())
		if placed < w.size() {
			p.reportNoFit(f, w, placed)
			return
		}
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
func (p *planner) reportNoFit(f *placement.Trial, w wave, placed int) {
	held := ""
	if !p.observed.Subscribed {
		held = core.NotConnected
	}
	reason := f.Explain(held)
	p.Fit.Fits, p.Fit.Needs, p.Fit.Room, p.Fit.Refused = false, w.size(), placed, reason.Refused
	p.Fit.StopFirst = nil
	p.Fit.Summary = fmt.Sprintf("%d of %d tasks that start together can be placed", placed, w.size())
	switch {
	case w.first < 0:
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

// place places a wave, and returns how many of its tasks were placed.
func (t *trial) place(w wave) (placed int) {
	yielded := 0
	for i := w.first; i <= w.last; i++ {
		if w.stopFirst {
			t.stopFirst(i, "")
		}
	}
	var overlapping []int // old tasks that run until their new ones serve
	stopReplaced := func() {
		for _, i := range overlapping {
			t.vacate(i)
		}
		overlapping, yielded = nil, 0
	}
	for i := w.first; i <= w.last; i++ {
		ok := t.Place()
		// It can wait for the earlier replacements.
		if !ok && w.maxStopFirst > 0 && (len(overlapping) > 0 || yielded == w.maxStopFirst) {
			stopReplaced()
			ok = t.Place()
		}
		switch {
		case ok:
			overlapping = append(overlapping, i)
		case w.maxStopFirst > 0 && t.vacate(i) && t.Place():
			yielded++
			t.Fit.StopFirst = append(t.Fit.StopFirst, i)
		default:
			return placed
		}
		placed++
	}
	stopReplaced()
	return placed
}

// stopFirst ends the tasks of an instance, and warns about the first one that the scheduler would not stop.
func (t *trial) stopFirst(instance int, pin string) {
	if !t.isBlocked && instance >= 0 && instance < len(t.slots) && len(t.slots[instance].tasks) > 0 {
		old := t.slots[instance].tasks[0]
		if obstacle := t.StopObstacle(old, t.specOf(old), pin); obstacle != "" && old.Ready {
			t.isBlocked = true
			t.warnf("with the resources that are free now, instance %d would keep its old task: %s", instance, obstacle)
		}
	}
	t.vacate(instance)
}

// vacate ends the tasks of an instance, and reports whether there were any.
func (t *trial) vacate(instance int) bool {
	if instance < 0 || instance >= len(t.slots) {
		return false
	}
	s := &t.slots[instance]
	had := len(s.tasks) > 0
	for _, task := range s.tasks {
		t.Vacate(task, t.keepsTasks(), t.specOf(task))
	}
	s.tasks = nil
	return had
}

// keepsTasks reports whether the existing tasks continue.
func (p *planner) keepsTasks() bool { return p.Action != api.PlanDeploy }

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
