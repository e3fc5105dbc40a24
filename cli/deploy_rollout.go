package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/internal/english"
)

// rolloutView formats the latest state of a deploy, together with what can only be known by watching it.
// It prints nothing itself, and serves both `deploy` on a terminal and `status`.
type rolloutView struct {
	*output
	deploy *api.Deploy
	spec   *api.Spec // nil if unknown
	// since has the current state of each instance, and when it was first seen.
	since map[int]observation
	// disconnectedAt is when the connection to the scheduler was lost, or zero while connected.
	disconnectedAt time.Time
	// above has lines to show above the deploy, such as its group.
	above []string
}

type observation struct {
	state string
	at    time.Time
}

// update processes a new state of the deploy.
func (v *rolloutView) update(d *api.Deploy) {
	first := v.since == nil
	if first {
		v.since = map[int]observation{}
	}
	v.deploy, v.disconnectedAt = d, time.Time{}
	if d.Rollout == nil {
		return
	}
	for _, p := range d.Rollout.Progress {
		state := p.Task + " " + instanceState(d, p)
		if prev, ok := v.since[p.Instance]; !ok || prev.state != state {
			s := observation{state: state}
			if !first {
				s.at = v.now()
			}
			v.since[p.Instance] = s
		}
	}
}

// frame returns everything to show on a terminal of the given size.
func (v *rolloutView) frame(width, height int) []string {
	lines := append(slices.Clone(v.above), v.header()...)
	var foot []string
	if v.deploy.Rollout != nil {
		lines = append(lines, v.stepLines()...)
		foot = v.footer(width)
	}
	if !v.disconnectedAt.IsZero() {
		foot = append(foot,
			v.paint(yellow, fmt.Sprintf("no scheduler has responded for %s: this is the last known state",
				preciseDuration(v.now().Sub(v.disconnectedAt)))))
	}
	foot = append(foot, v.paint(dim, "Ctrl-C stops watching, not the deploy."))
	const gaps = 2 // blank lines
	maxLines := height - 1 - len(lines) - len(foot)
	instances := v.instances(width, maxLines-gaps)
	if len(instances) == 0 {
		return append(lines, foot...)
	}
	return slices.Concat(lines, []string{""}, instances, []string{""}, foot)
}

// header returns the lines that identify the deploy.
func (v *rolloutView) header() []string {
	d := v.deploy
	line := fmt.Sprintf("%s  deploy %d%s, %s", v.paint(bold, d.Job), d.Number, kindSuffix(d), v.deployState(d))
	if r := d.Rollout; r != nil && r.Phase != api.PhaseReturning && followsStrategy(d) {
		line += ", " + string(r.Strategy)
	}
	line += ", " + preciseDuration(v.now().Sub(d.CreatedAt))
	lines := []string{line}
	if byline := authorAndMessage(d); byline != "" {
		lines = append(lines, v.paint(dim, byline))
	}
	return lines
}

// followsStrategy reports whether a deploy replaces instances as the job's strategy says. The first deploy replaces
// none, and a bounce has its own steps.
func followsStrategy(d *api.Deploy) bool { return d.From != 0 && d.Kind != api.DeployOfBounce }

// kindSuffix returns the kind of a deploy in parentheses, or "" for an ordinary deploy of a new spec.
func kindSuffix(d *api.Deploy) string {
	switch d.Kind {
	case api.DeployOfRollback:
		return fmt.Sprintf(" (a rollback to deploy %d)", d.Of)
	case api.DeployOfBounce:
		return " (a bounce)"
	case api.DeployInPlace:
		return " (in place)"
	case api.DeployOfSpec, api.DeployOfSecret:
	}
	return ""
}

// authorAndMessage returns the author and message of a deploy.
func authorAndMessage(d *api.Deploy) string {
	text := prefixed("by ", d.Author)
	if m := d.Message; m != "" {
		text += prefixed(": ", m)
	}
	return strings.TrimPrefix(text, ": ")
}

// deployStep is a step of a deploy.
type deployStep struct {
	name   string
	target int
}

// deploySteps returns the steps of the deploy, or nil if they are unknown.
func (v *rolloutView) deploySteps() []deployStep {
	d, r := v.deploy, v.deploy.Rollout
	if v.spec == nil || v.spec.Update == nil || d.Kind == api.DeployOfBounce || r.Steps < 2 {
		return nil
	}
	u := v.spec.WithDefaultsOf(d.Defaults).Update
	targets := u.Targets(d.Instances)
	if len(targets) != r.Steps {
		return nil
	}
	steps := make([]deployStep, len(targets))
	for i, target := range targets {
		steps[i] = deployStep{u.Step(i).Name, target}
		if steps[i].name == "" {
			steps[i].name = fmt.Sprintf("batch %d", i+1)
		}
	}
	return steps
}

// stepName returns the name of the current step.
func stepName(r *api.Rollout) string {
	switch {
	case r.Phase == api.PhaseBefore:
		return "update.before"
	case r.StepName != "":
		return r.StepName
	case r.Steps < 2:
		return "all at once"
	}
	return fmt.Sprintf("batch %d", r.Step)
}

// maxStepsShown is the maximum number of completed steps to show, and of future ones.
const maxStepsShown = 3

// stepLines returns a line for each deploy step near the current one, and summary lines for earlier and later steps.
func (v *rolloutView) stepLines() []string {
	r := v.deploy.Rollout
	if r.Phase == api.PhaseReturning {
		return []string{v.paint(yellow, "↩ ") + v.rollbackProgress()}
	}
	if r.Phase == api.PhaseBefore {
		return []string{v.paint(bold, "▸ ") + stepName(r) + "  " + v.stepProgress()}
	}
	steps := v.deploySteps()
	if steps == nil {
		name := stepName(r)
		if r.Steps > 1 {
			name += fmt.Sprintf(" of %d", r.Steps)
		}
		return []string{v.paint(bold, "▸ ") + name + "  " + v.stepProgress()}
	}
	current := min(max(r.Step-1, 0), len(steps)-1)
	from, to := max(0, current-maxStepsShown), min(len(steps), current+1+maxStepsShown)
	nameWidth := 0
	for _, s := range steps[from:to] {
		nameWidth = max(nameWidth, layout.Width(s.name))
	}
	var lines []string
	if from > 0 {
		lines = append(lines,
			v.paint(green, "✓ ")+v.paint(dim, fmt.Sprintf("%s done, %d of %d",
				english.Count(from, "step"), steps[from-1].target, v.deploy.Instances)))
	}
	for i := from; i < to; i++ {
		name := steps[i].name + strings.Repeat(" ", nameWidth-layout.Width(steps[i].name))
		switch {
		case i < current:
			lines = append(lines,
				v.paint(green, "✓ ")+
					v.paint(dim, fmt.Sprintf("%s  %d of %d", name, steps[i].target, v.deploy.Instances)))
		case i == current:
			lines = append(lines, v.paint(bold, "▸ ")+name+"  "+v.stepProgress())
		default:
			lines = append(lines,
				v.paint(dim, fmt.Sprintf("· %s  %d of %d", name, steps[i].target, v.deploy.Instances)))
		}
	}
	if to < len(steps) {
		lines = append(lines, v.paint(dim, fmt.Sprintf("· %s", english.Count(len(steps)-to, "more step"))))
	}
	return lines
}

// stepProgress describes the progress of the current step.
func (v *rolloutView) stepProgress() string {
	d, r := v.deploy, v.deploy.Rollout
	moved := fmt.Sprintf("%d of %d: ", r.Target, d.Instances)
	switch {
	case r.Phase == api.PhaseBefore:
		return "no instance is touched until it has succeeded"
	case isHeldByJob(r):
		return moved + v.paint(yellow, "waiting for the job to be resumed")
	case isHeld(r) && r.Phase != api.PhaseMoving:
		return moved + v.paint(yellow, "paused")
	}
	switch r.Phase {
	case api.PhaseBaking:
		return moved + v.paint(yellow, "baking") + v.timeLeft(", ", r.Until, " left")
	case api.PhaseGate:
		return moved + v.paint(yellow, "querying its gate")
	case api.PhasePromotion:
		return moved + v.paint(yellow, "waiting for promotion")
	case api.PhaseKeeping:
		serving := fmt.Sprintf("%d of %d ", d.Updated, d.Instances) + v.paint(green, "serving")
		if isOldSetIncomplete(r) {
			return serving + "; " + v.paint(yellow, r.Waits)
		}
		return serving + v.timeLeft("; the old set is kept for ", r.Until, " more")
	case api.PhaseBefore, api.PhaseMoving, api.PhaseReturning:
	}
	return "rolling out to " + strings.TrimSuffix(moved+v.counts(), ": ")
}

// counts returns the number of instances in each state, for all steps so far.
func (v *rolloutView) counts() string {
	n := map[string]int{}
	for _, p := range v.deploy.Rollout.Progress {
		if p.Moved {
			n[instanceState(v.deploy, p)]++
		}
	}
	return v.formatStateCounts(n)
}

func (v *rolloutView) formatStateCounts(n map[string]int) string {
	var parts []string
	for _, state := range instanceStates {
		if n[state] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n[state], v.paint(stateStyles[state], state)))
		}
	}
	return strings.Join(parts, ", ")
}

func (v *rolloutView) rollbackProgress() string {
	d, r := v.deploy, v.deploy.Rollout
	if r.Back == 0 {
		return "stopping the instances" + prefixed(": ", r.Cause)
	}
	back := 0
	for _, p := range r.Progress {
		if p.Deploy == r.Back && p.Ready && p.Old == "" {
			back++
		}
	}
	return fmt.Sprintf("rolling back to deploy %d, %d of %d done%s", r.Back, back,
		max(d.Instances, len(r.Progress)), prefixed(": ", r.Cause))
}

// waitReason returns what the deploy waits for, unless the states of the deploy and its instances already show
// it.
func (v *rolloutView) waitReason() string {
	r := v.deploy.Rollout
	switch r.Phase {
	case api.PhaseMoving, api.PhaseReturning:
		if r.Routine {
			return ""
		}
	case api.PhaseBaking, api.PhasePromotion, api.PhaseKeeping:
		return ""
	case api.PhaseBefore, api.PhaseGate:
	}
	if isHeld(r) {
		return ""
	}
	return r.Waits
}

// isHeld reports whether a deploy is on hold, and byJob whether that is because its job is paused.
func isHeld(r *api.Rollout) bool      { return r.Paused || r.Held != "" }
func isHeldByJob(r *api.Rollout) bool { return r.Held == api.HeldByJob || r.Held == api.HeldAtFirst }

// awaitsResume reports whether a deploy has not started because its job is paused.
func awaitsResume(d *api.Deploy) bool { return d.Rollout != nil && d.Rollout.Held == api.HeldAtFirst }

// pauseSuffix describes who paused a deploy, or the failure that did.
func pauseSuffix(r *api.Rollout) string {
	if r.Failed != "" {
		return " after a failure: " + r.Failed
	}
	return prefixed(" ", r.Pause)
}

// holdMessage explains why the deploy is on hold and how to continue it. It returns "" if the deploy is not on hold.
func (v *rolloutView) holdMessage() string {
	job, r := v.deploy.Job, v.deploy.Rollout
	switch {
	case isHeldByJob(r) && r.Paused:
		return v.paint(yellow, "the job is paused") +
			fmt.Sprintf(", and the deploy is paused%s; `perigee resume %s --tasks` and `perigee resume %s --deploy` "+
				"continue it%s",
				pauseSuffix(r), job, job, v.cancelHint())
	case isHeldByJob(r):
		return v.paint(yellow, "the job is paused") + fmt.Sprintf("; `perigee resume %s` continues the deploy%s",
			job, v.cancelHint())
	case r.Paused:
		return v.paint(yellow, "paused") + fmt.Sprintf("%s; `perigee resume %s --deploy` continues it%s",
			pauseSuffix(r), job, v.cancelHint())
	case r.Held == api.HeldByPulse:
		return v.paint(yellow, r.Waits) + fmt.Sprintf("; `perigee pulse %s` continues it%s", job, v.cancelHint())
	}
	return ""
}

// footer returns lines with the deploy's wait reason, its deadlines, and the commands that the user can run.
func (v *rolloutView) footer(width int) []string {
	d, r := v.deploy, v.deploy.Rollout
	var lines []string
	if held := v.holdMessage(); held != "" {
		lines = append(lines, held)
	}
	if waits := v.waitReason(); waits != "" {
		lines = append(lines, "waiting: "+waits)
	}
	switch {
	case r.Deadline == nil:
	case r.Phase == api.PhaseGate:
		lines = append(lines, v.timeLeft("fails in ", r.Deadline, " unless the gate passes"))
	case r.Phase == api.PhaseReturning:
		lines = append(lines, v.timeLeft("times out in ", r.Deadline, " unless another instance is rolled back"))
	default:
		lines = append(lines, v.timeLeft("fails in ", r.Deadline, " unless another instance becomes ready"))
	}
	if r.PulseUntil != nil {
		lines = append(lines, v.timeLeft("continues for ", r.PulseUntil, " without another pulse"))
	}
	switch {
	case isHeld(r):
	case r.Phase == api.PhasePromotion:
		lines = append(lines, fmt.Sprintf("`perigee promote %s` continues it%s", d.Job, v.cancelHint()))
	case isOldSetIncomplete(r):
		lines = append(lines,
			fmt.Sprintf("`%s` waits for the old set, and needs capacity for both", switchBackCommand(d)))
	case r.Phase == api.PhaseKeeping:
		lines = append(lines, fmt.Sprintf("`%s` switches back to the old set", switchBackCommand(d)))
	}
	var wrapped []string
	for _, line := range lines {
		wrapped = append(wrapped, layout.Wrap(line, width, 3)...)
	}
	return wrapped
}

// switchBackCommand returns the command that goes back to the set that a blue-green deploy keeps. The version that a
// rollback has left returns only by name.
func switchBackCommand(d *api.Deploy) string {
	if d.Kind == api.DeployOfRollback {
		return fmt.Sprintf("perigee rollback %s --to %d", d.Job, d.Rollout.Back)
	}
	return "perigee rollback " + d.Job
}

// isOldSetIncomplete reports whether a blue-green deploy keeps an old set that lacks ready instances.
func isOldSetIncomplete(r *api.Rollout) bool {
	return r.Phase == api.PhaseKeeping && !r.Routine && r.Waits != ""
}

func (v *rolloutView) cancelHint() string {
	if v.deploy.Rollout.Back == 0 {
		return ""
	}
	if v.deploy.Kind == api.DeployOfRollback {
		return fmt.Sprintf(", `perigee cancel %s` stops it", v.deploy.Job)
	}
	return fmt.Sprintf(", `perigee cancel %s` rolls back to deploy %d", v.deploy.Job, v.deploy.Rollout.Back)
}

// timeLeft formats the time remaining until a deadline, between two texts. It returns "" if until is nil.
func (v *rolloutView) timeLeft(before string, until *time.Time, after string) string {
	if until == nil {
		return ""
	}
	return before + preciseDuration(until.Sub(v.now())+time.Second-1) + after
}
