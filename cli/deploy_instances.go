package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// States of an instance during a deploy, as shown to users. They describe its task with the deploy's
// spec, or say that there is none yet.
const (
	instanceReady    = "ready"
	instanceNotReady = "not ready" // running, but a check fails
	instanceFailing  = "failing"   // failed, and will be retried
	instanceToMove   = "outdated"
	instanceBack     = "rolled back"
	instanceToReturn = "to roll back"
)

// instanceStates lists the states in the order in which to show them.
var instanceStates = []string{instanceReady, instanceBack, instanceNotReady, "starting", "launching",
	"staging", "pending",
	"unreachable", "killing", instanceFailing, instanceToMove, instanceToReturn}

// instanceState returns the state of an instance in a deploy.
func instanceState(d *api.Deploy, p api.InstanceProgress) string {
	onTarget := p.Deploy == d.Number
	returning := d.Rollout != nil && d.Rollout.Phase == api.PhaseReturning
	if returning {
		onTarget = p.Deploy == d.Rollout.Back
	}
	switch {
	case onTarget && p.Ready && returning:
		return instanceBack
	case onTarget && p.Ready:
		return instanceReady
	case !onTarget && returning:
		return instanceToReturn
	case !onTarget:
		return instanceToMove
	case p.Failures > 0 && (p.State == "pending" || p.State == "running"):
		return instanceFailing
	case p.State == "running" && p.Message == "":
		return "starting"
	case p.State == "running":
		return instanceNotReady
	case !slices.Contains(instanceStates, p.State): // the task ended and will be replaced
		return instanceFailing
	}
	return p.State
}

// stateSymbols are the symbols of the states in the instance grid.
var stateSymbols = map[string]string{instanceReady: "●", instanceBack: "●", instanceNotReady: "◐", "starting": "◐",
	"staging": "◔", "launching": "◔",
	"pending": "○", instanceFailing: "✗", "unreachable": "?", "killing": "◌", instanceToMove: "·",
	instanceToReturn: "○"}

const (
	maxInstancesListed = 12 // maximum number of instances to list one by one
	gridThreshold      = 12 // with more instances than this, add a grid
	gridHeight         = 4  // in lines
)

// instances returns a list of the instances in the current deploy step, and a grid of all instances if there are many.
// It uses at most maxLines lines.
func (v *rolloutView) instances(width, maxLines int) []string {
	r := v.deploy.Rollout
	if r == nil || len(r.Progress) == 0 || maxLines < 2 {
		return nil
	}
	var lines []string
	if len(r.Progress) > gridThreshold {
		lines = v.grid(width, min(gridHeight, maxLines))
	}
	return append(lines, v.list(width, maxLines-len(lines))...)
}

// list returns a line for each instance in the step. If there are too many, it leaves out those that have
// reached their target state.
func (v *rolloutView) list(width, maxLines int) []string {
	shown := v.stepInstances()
	maxLines = min(maxLines-1, maxInstancesListed) // minus the header
	if len(shown) > maxLines {
		unfinished := slices.DeleteFunc(slices.Clone(shown), func(p api.InstanceProgress) bool {
			s := instanceState(v.deploy, p)
			return s == instanceReady || s == instanceBack
		})
		if len(unfinished) > 0 {
			shown = unfinished
		}
	}
	more := 0
	if len(shown) > maxLines {
		maxLines--
		more = len(shown) - max(maxLines, 0)
		shown = shown[:max(maxLines, 0)]
	}
	if len(shown) == 0 || maxLines < 1 {
		return nil
	}
	rows := [][]string{{"  INSTANCE", "STATE", "HOST", "FAILURES", "FOR", "NOTE"}}
	for _, p := range shown {
		rows = append(rows, v.row(p))
	}
	t := v.table()
	t.CutWidth = width - 1
	for i, row := range dropEmptyColumns(rows) {
		for j := range row {
			if i == 0 {
				row[j] = v.paint(dim, row[j])
			}
		}
		t.Add(row...)
	}
	lines := t.Lines()
	if more > 0 {
		lines = append(lines, v.paint(dim, fmt.Sprintf("  and %d more", more)))
	}
	return lines
}

// dropEmptyColumns removes columns that only have a header.
func dropEmptyColumns(rows [][]string) [][]string {
	kept := make([][]string, len(rows))
	for j := range rows[0] {
		if !slices.ContainsFunc(rows[1:], func(row []string) bool { return row[j] != "" }) {
			continue
		}
		for i, row := range rows {
			kept[i] = append(kept[i], row[j])
		}
	}
	return kept
}

// stepInstances returns the instances that the current deploy step moves, or those that have yet to roll back.
func (v *rolloutView) stepInstances() []api.InstanceProgress {
	r := v.deploy.Rollout
	var found []api.InstanceProgress
	if r.Phase == api.PhaseReturning {
		for _, p := range slices.Backward(r.Progress) { // instances return in reverse order
			if instanceState(v.deploy, p) != instanceBack || p.Old != "" {
				found = append(found, p)
			}
		}
		return found
	}
	before := 0
	if steps := v.deploySteps(); steps != nil && r.Step > 1 && r.Step <= len(steps) {
		before = steps[r.Step-2].target
	}
	for position, p := range r.Progress {
		if p.Moved && (position >= before || instanceState(v.deploy, p) != instanceReady) {
			found = append(found, p)
		}
	}
	return found
}

func (v *rolloutView) row(p api.InstanceProgress) []string {
	state := instanceState(v.deploy, p)
	failures := ""
	if p.Failures > 0 {
		failures = fmt.Sprint(p.Failures)
		if v.spec != nil && v.spec.Update != nil && v.spec.Update.Retries != nil {
			failures += fmt.Sprintf(", %d tolerated", *v.spec.Update.Retries)
		}
	}
	age := ""
	if s := v.since[p.Instance]; !s.at.IsZero() {
		age = preciseDuration(v.now().Sub(s.at))
	}
	return []string{fmt.Sprintf("  %d", p.Instance), v.state(state), p.Host, failures, age, p.Message}
}

// grid returns lines with a symbol for each instance. If there are too many, a symbol stands for several, and shows the
// state of the one with the least progress.
func (v *rolloutView) grid(width, maxLines int) []string {
	progress := v.deploy.Rollout.Progress
	perLine := min(max((width-4)/10*10, 10), 100)
	perCell := (len(progress) + perLine*maxLines - 1) / (perLine * maxLines)
	var lines []string
	var line strings.Builder
	cells := 0
	for i := 0; i < len(progress); i += perCell {
		worst := instanceReady
		for _, p := range progress[i:min(i+perCell, len(progress))] {
			if s := instanceState(v.deploy, p); slices.Index(instanceStates, s) > slices.Index(instanceStates, worst) {
				worst = s
			}
		}
		line.WriteString(v.paint(stateStyles[worst], stateSymbols[worst]))
		if cells++; cells%perLine == 0 {
			lines = append(lines, "  "+line.String())
			line.Reset()
		}
	}
	if line.Len() > 0 {
		lines = append(lines, "  "+line.String())
	}
	return lines
}
