package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// deployLog describes the progress of a deploy in lines of text, one for each change that would interest
// someone who reads them later. It prints nothing itself.
type deployLog struct {
	*output
	spec  *api.Spec // nil if unknown
	last  *api.Deploy
	shown *shownErrors // nil unless the output is a terminal
	// waitKind is the deploy's wait reason with the digits removed, so that changing counts do not matter. waitStart is
	// when that wait started, and waitReported whether it has been reported.
	waitKind     string
	waitStart    time.Time
	waitReported bool
}

// progressLine is a line about a deploy, without a timestamp. A persistent line is also printed in the live view.
type progressLine struct {
	text       string
	persistent bool
}

// observe records the deploy's new state and returns lines for the changes since the last call.
func (l *deployLog) observe(d *api.Deploy) []progressLine {
	prev := l.last
	l.last = d
	var lines []progressLine
	if prev == nil && d.State.Over() {
		return nil // the outcome is reported at the end
	}
	if prev == nil {
		lines = append(lines, progressLine{text: l.startLine(d)})
		prev = &api.Deploy{Rollout: &api.Rollout{}}
	}
	cur, before := d.Rollout, prev.Rollout
	if cur == nil {
		return lines
	}
	if before == nil {
		before = &api.Rollout{}
	}
	lines = append(lines, l.failureLines(d, prev)...)
	lines = append(lines, l.instanceLines(d, prev)...)
	lines = append(lines, l.phaseLines(d, before)...)
	switch {
	case cur.Paused && !before.Paused:
		lines = append(lines, progressLine{"paused" + pauseSuffix(cur), true})
	case !cur.Paused && before.Paused:
		lines = append(lines, progressLine{"resumed", true})
	}
	return append(lines, l.observeWait(cur)...)
}

// startLine returns the line for the start of a deploy.
func (l *deployLog) startLine(d *api.Deploy) string {
	line := fmt.Sprintf("deploy %d of %s%s", d.Number, d.Job, kindSuffix(d))
	if r := d.Rollout; r != nil {
		if followsStrategy(d) {
			line += fmt.Sprintf(": %s, %s", r.Strategy, english.Count(d.Instances, "instance"))
		} else {
			line += ": " + english.Count(d.Instances, "instance")
		}
	}
	return line + prefixed(", ", authorAndMessage(d))
}

// phaseLines reports a new deploy step, or a new phase of the current one.
func (l *deployLog) phaseLines(d *api.Deploy, before *api.Rollout) []progressLine {
	cur := d.Rollout
	if cur.Step == before.Step && cur.Phase == before.Phase {
		return nil
	}
	name := stepName(cur)
	if cur.Steps > 1 {
		name += fmt.Sprintf(" (%d of %d)", cur.Step, cur.Steps)
	}
	v := &rolloutView{output: l.output, deploy: d}
	switch cur.Phase {
	case api.PhaseBefore:
		return []progressLine{{text: "update.before: " + v.stepProgress()}}
	case api.PhaseMoving:
		all := english.Count(d.Instances, "instance")
		return []progressLine{{text: fmt.Sprintf("%s: rolling out to %d of %s", name, cur.Target, all)}}
	case api.PhaseBaking:
		return []progressLine{{text: name + ": baking" + v.timeLeft(", ", cur.Until, " left")}}
	case api.PhaseGate:
		return []progressLine{{text: name + ": querying its gate"}}
	case api.PhasePromotion:
		return []progressLine{{text: fmt.Sprintf("%s: waiting for promotion: perigee promote %s", name, d.Job)}}
	case api.PhaseKeeping:
		return []progressLine{
			{text: "all instances are serving" + v.timeLeft("; the old set is kept for ", cur.Until, " more")},
		}
	case api.PhaseReturning: // below
	}
	to := "stopping the instances"
	if cur.Back != 0 {
		to = fmt.Sprintf("rolling back to deploy %d", cur.Back)
	}
	if d.Diagnosis.Cause == "" { // otherwise the outcome begins with the cause
		to += prefixed(": ", cur.Cause)
	}
	return []progressLine{{to, true}}
}

// failureLines reports instances whose failure count has grown.
func (l *deployLog) failureLines(d, prev *api.Deploy) []progressLine {
	before := map[int]int{}
	if prev.Rollout != nil {
		for _, p := range prev.Rollout.Progress {
			before[p.Instance] = p.Failures
		}
	}
	var lines []progressLine
	for _, p := range d.Rollout.Progress {
		if p.Failures <= before[p.Instance] {
			continue
		}
		line := fmt.Sprintf("instance %d failed", p.Instance)
		if p.Failures > 1 {
			line += fmt.Sprintf(", for the %s time", ordinal(p.Failures))
		}
		if l.spec != nil && l.spec.Update != nil && l.spec.Update.Retries != nil {
			if n := *l.spec.Update.Retries; n > 0 {
				line += fmt.Sprintf(" (%d tolerated)", n)
			} else {
				line += " (none tolerated)"
			}
		}
		lines = append(lines, progressLine{line + prefixed(": ", l.shown.once(p.Message)), true})
	}
	return lines
}

func ordinal(n int) string {
	suffix := "th"
	switch {
	case n%100 >= 11 && n%100 <= 13:
	case n%10 == 1:
		suffix = "st"
	case n%10 == 2:
		suffix = "nd"
	case n%10 == 3:
		suffix = "rd"
	}
	return strconv.Itoa(n) + suffix
}

// instanceLines reports instances that became ready or returned to the earlier deploy.
func (l *deployLog) instanceLines(d, prev *api.Deploy) []progressLine {
	before := map[int]string{}
	if prev.Rollout != nil {
		for _, p := range prev.Rollout.Progress {
			before[p.Instance] = instanceState(prev, p)
		}
	}
	arrived := map[string][]int{}
	total := map[string]int{}
	for _, p := range d.Rollout.Progress {
		s := instanceState(d, p)
		total[s]++
		if s != before[p.Instance] {
			arrived[s] = append(arrived[s], p.Instance)
		}
	}
	var lines []progressLine
	if n := arrived[instanceReady]; len(n) > 0 {
		lines = append(lines, progressLine{
			text: fmt.Sprintf("%s ready (%d of %d)", formatInstances(n), total[instanceReady], d.Instances),
		})
	}
	// Instances that never moved were ready all along, so only report them on a rollback.
	if n := arrived[instanceBack]; len(n) > 0 && prev.Rollout != nil && prev.Rollout.Phase == api.PhaseReturning {
		lines = append(lines,
			progressLine{text: fmt.Sprintf("%s rolled back to deploy %d (%d of %d)",
				formatInstances(n), d.Rollout.Back, total[instanceBack],
				max(d.Instances, len(d.Rollout.Progress)))})
	}
	return lines
}

// formatInstances formats instance numbers: instance 3; instances 0-4, 7.
func formatInstances(n []int) string {
	if len(n) == 1 {
		return fmt.Sprintf("instance %d", n[0])
	}
	return "instances " + formatRanges(n)
}

// formatRanges formats numbers as 0-4, 7.
func formatRanges(n []int) string {
	n = slices.Clone(n)
	slices.Sort(n)
	var parts []string
	for i := 0; i < len(n); {
		j := i
		for j+1 < len(n) && n[j+1] <= n[j]+1 {
			j++
		}
		switch part := strconv.Itoa(n[i]); {
		case n[j] == n[i]:
			parts = append(parts, part)
		case n[j] == n[i]+1:
			parts = append(parts, part, strconv.Itoa(n[j]))
		default:
			parts = append(parts, part+"-"+strconv.Itoa(n[j]))
		}
		i = j + 1
	}
	return strings.Join(parts, ", ")
}

// waitReportDelay is how long a deploy must wait for the same thing before that is reported. Most waits are
// short.
const waitReportDelay = 5 * time.Second

// observeWait records the deploy's wait reason. It reports the reason immediately if someone else has to act.
func (l *deployLog) observeWait(r *api.Rollout) []progressLine {
	kind := strings.Map(func(c rune) rune {
		if unicode.IsDigit(c) {
			return -1
		}
		return c
	}, r.Waits)
	if kind != l.waitKind {
		l.waitKind, l.waitStart, l.waitReported = kind, l.now(), false
	}
	if r.Phase == api.PhaseGate || isHeld(r) {
		return l.waitLines()
	}
	return nil
}

// longWaitLines reports the wait reason once it has lasted for waitReportDelay. Call it regularly.
func (l *deployLog) longWaitLines() []progressLine {
	if l.now().Sub(l.waitStart) < waitReportDelay {
		return nil
	}
	return l.waitLines()
}

// waitLines reports the current wait reason, at most once.
func (l *deployLog) waitLines() []progressLine {
	if l.last == nil || l.last.Rollout == nil {
		return nil
	}
	r := l.last.Rollout
	known := r.Phase == api.PhaseBaking || r.Phase == api.PhasePromotion || r.Phase == api.PhaseKeeping
	if l.waitReported || r.Waits == "" || r.Paused || known && !isHeld(r) {
		return nil
	}
	l.waitReported = true
	return []progressLine{{text: "waiting: " + r.Waits}}
}
