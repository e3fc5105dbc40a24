package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// maxAgentsNamed is how many agents a plan names for one finding.
const maxAgentsNamed = 3

// assignment is an agent that would have an instance of a per-agent service.
type assignment struct {
	agent    string
	instance int // -1 if none runs there yet
}

// planPerAgent plans the instances of a per-agent service, their restarts and their placement.
func (p *planner) planPerAgent() {
	p.Fit = api.PlanFit{Fits: true, Agents: len(p.observed.Agents), Summary: "nothing has to be placed"}
	if p.Action == api.PlanNone || p.Action == api.PlanInPlace || p.isPaused() {
		return
	}
	switch f, err := p.newTrial(); {
	case err != nil:
		p.Fit.Fits, p.Fit.Summary = false, err.Error()
	case !p.observed.Subscribed:
		p.Fit.Fits, p.Fit.Summary = false, core.NotConnected
	default:
		t := &trial{Trial: f, planner: p}
		all := t.assignAgents()
		p.batchAssignments(all)
		t.placeAssignments(all)
		t.Fit.Summary += t.describeSetAside()
	}
}

// assignAgents returns the agents that keep their instances, and then those that get one.
func (t *trial) assignAgents() (all []assignment) {
	covered := map[string]bool{}
	for i, s := range t.slots {
		if len(s.tasks) == 0 {
			continue
		}
		for _, task := range s.tasks {
			t.Count(task, false)
		}
		if agent := s.tasks[0].Agent; covered[agent] || t.Eligibility(agent) < placement.Absent {
			t.Stops++
		} else {
			covered[agent], all = true, append(all, assignment{agent, i})
		}
	}
	for _, a := range t.observed.Agents {
		if !covered[a.ID] && t.Eligibility(a.ID) == placement.Eligible {
			t.Starts++
			all = append(all, assignment{a.ID, -1})
		}
	}
	return all
}

// batchAssignments lists the instances that each deploy step would replace.
func (p *planner) batchAssignments(all []assignment) {
	for _, step := range p.policy().All(len(all)) {
		b := newBatch(step)
		for _, a := range all[step.Before():step.Target()] {
			if a.instance >= 0 {
				b.Instances = append(b.Instances, a.instance)
			}
		}
		if len(b.Instances) > 0 || b.Step != "" {
			p.Restarts = append(p.Restarts, b)
		}
	}
}

// placeAssignments checks that each new task fits on its agent.
func (t *trial) placeAssignments(all []assignment) {
	var problems []string
	for _, a := range all {
		b := t.newBatchTrial(len(all), 1)
		b.pin = a.agent
		instance := a.instance
		if instance < 0 {
			instance = len(t.slots) // has no tasks
		}
		if b.run(instance, instance+1) != nil {
			problems = append(problems, t.PlaceOn(a.agent))
		}
	}
	t.Fit.Needs, t.Fit.Room = len(all), len(all)-len(problems)
	t.Fit.Summary = fmt.Sprintf("fits on %d of %s", t.Fit.Room, english.Count(len(all), "matching agent"))
	switch {
	case len(all) == 0:
		t.Fit.Fits, t.Fit.Summary = false, steps.NoAgents
	case len(problems) > 0:
		t.Fit.Fits, t.Fit.StopFirst = false, nil
		t.Fit.Summary += ": " + english.List(problems, maxAgentsNamed)
		if tolerated := t.spec.Update.Failures.AtMost(len(all)); len(problems) > tolerated {
			t.warnf("the task does not fit on %s, and update.failures tolerates %d: unless capacity is freed, "+
				"the whole deploy fails", english.Count(len(problems), "matching agent"), tolerated)
		}
	case len(t.Fit.StopFirst) > 0:
		t.Fit.Summary += fmt.Sprintf(", but on %d the old task has to stop first", len(t.Fit.StopFirst))
	}
}

// describeSetAside names the agents that meet the constraints, and that a role or a dedication rules out. It returns a
// suffix for the summary, or "".
func (t *trial) describeSetAside() (text string) {
	hostsByReason := map[string][]string{}
	for i := range t.observed.Agents {
		a := &t.observed.Agents[i]
		if reason := t.SetAsideReason(a.ID); reason != "" && !a.Unregistered {
			hostsByReason[reason] = append(hostsByReason[reason], a.Host)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(hostsByReason)) {
		hosts := hostsByReason[reason]
		text += fmt.Sprintf("; leaves out %s, %s %s",
			english.List(hosts, maxAgentsNamed), english.Agree(len(hosts), "which", "each of which"), reason)
	}
	return text
}
