package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/internal/english"
)

// stuckAfter is how long a job must make no progress before it is reported as stuck. It is also the interval between
// summaries of the remaining tasks.
const stuckAfter = 30 * time.Second

// drainView shows how tasks leave machines. On a terminal it shows the remaining tasks and what they
// wait for. Elsewhere it prints lines about machines, and about jobs that make no progress.
type drainView struct {
	*output
	screen *layout.Screen // nil without a terminal
	total  int            // number of machines
	empty  int            // number of machines that are or were empty
	shared int            // number of drained machines on which other frameworks remain

	// Only for printing lines:
	started       map[string]bool // machines that have started to drain
	jobs          map[string]jobProgress
	lastSummaryAt time.Time // when the last line with the number of remaining tasks was printed
	lastSummary   string
	lastHint      string // of activationHint
}

// jobProgress tracks the number of remaining tasks of a job, and when it last changed.
type jobProgress struct {
	left     int
	since    time.Time
	reported bool
}

// show updates the view with the machines that may still have tasks.
func (v *drainView) show(agents []api.Agent) {
	if v.screen != nil {
		width, height := v.screen.Size()
		v.screen.Draw(v.frame(agents, width, height))
		return
	}
	if v.started == nil {
		v.started, v.jobs, v.lastSummaryAt = map[string]bool{}, map[string]jobProgress{}, v.now()
	}
	text := activationHint(agents)
	if text != "" && text != v.lastHint {
		v.line(v.now(), "%s", text)
	}
	v.lastHint = text
	tasks, hosts, byJob := 0, 0, map[string][]string{}
	for _, g := range agents {
		left := leavingTasks(&g)
		if len(left) == 0 {
			continue
		}
		if tasks, hosts = tasks+len(left), hosts+1; !v.started[g.Host] {
			v.started[g.Host] = true
			v.line(v.now(), "%s has %s", g.Host, english.Count(len(left), "task"))
		}
		for _, t := range left {
			byJob[t.Job] = append(byJob[t.Job], fmt.Sprintf("%s on %s: %s", leavingName(t), g.Host, t.Waits))
		}
	}
	v.reportStuck(byJob)
	if summary := fmt.Sprintf("%s left on %s",
		english.Count(tasks, "task"), english.Count(hosts, "machine")); tasks > 0 && summary != v.lastSummary &&
		v.now().Sub(v.lastSummaryAt) >= stuckAfter {
		v.lastSummary, v.lastSummaryAt = summary, v.now()
		v.line(v.now(), "%s", summary)
	}
}

// reportStuck prints a line about each job that has made no progress for stuckAfter.
func (v *drainView) reportStuck(byJob map[string][]string) {
	for _, job := range slices.Sorted(maps.Keys(byJob)) {
		left, prev := byJob[job], v.jobs[job]
		if prev.left != len(left) {
			prev = jobProgress{left: len(left), since: v.now()}
		} else if !prev.reported && v.now().Sub(prev.since) >= stuckAfter {
			prev.reported = true
			more := ""
			if n := len(left) - 1; n > 0 {
				more = fmt.Sprintf(" (and %s of this job)", english.Count(n, "more task"))
			}
			v.line(v.now(), "%s%s", left[0], more)
		}
		v.jobs[job] = prev
	}
}

// leavingTasks returns the tasks that have yet to leave a machine. A machine that is waiting for its turn
// has none.
func leavingTasks(g *api.Agent) []api.LeavingTask {
	if g.Hold == nil || g.Hold.Waits {
		return nil
	}
	return g.Hold.Leaving
}

// activationHint returns a message if users must activate a machine before the next ones can drain. It
// returns "" if any drain is still in progress, unless a machine waits for a job that has no task to show there.
func activationHint(agents []api.Agent) string {
	for _, g := range agents {
		if g.Hold != nil && g.Hold.Blocked != "" && len(g.Hold.Leaving) == 0 {
			return g.Host + " " + g.Hold.Blocked
		}
	}
	if len(agents) == 0 ||
		slices.ContainsFunc(agents,
			func(g api.Agent) bool { return g.Hold == nil || !g.Hold.Waits || g.Hold.State != api.AgentDraining }) {
		return ""
	}
	return fmt.Sprintf("%s %s for their turn, which comes when drained ones are activated",
		english.Count(len(agents), "machine"), english.Verb(len(agents), "wait"))
}

// frame lists the remaining tasks by machine, or by job if the terminal is too small.
func (v *drainView) frame(agents []api.Agent, width, height int) []string {
	queued := 0
	byHost, byJob := []string(nil), map[string][]api.LeavingTask{}
	for _, g := range agents {
		if g.Hold == nil || g.Hold.Waits {
			queued++
			continue
		}
		byHost = append(byHost, fmt.Sprintf("%s  %s left%s",
			v.paint(bold, g.Host), english.Count(len(g.Hold.Leaving), "task"), v.deadlineSuffix(g.Hold)))
		for _, t := range g.Hold.Leaving {
			byHost = append(byHost, fmt.Sprintf("  %s  %s", leavingName(t), v.paint(dim, t.Waits)))
			byJob[t.Job] = append(byJob[t.Job], t)
		}
	}
	head := []string{fmt.Sprintf("%d of %s empty", v.empty, english.Count(v.total, "machine"))}
	if v.shared > 0 {
		head[0] += ", " + describeShared(v.shared)
	}
	if queued > 0 {
		head[0] += fmt.Sprintf(", %d %s for their turn", queued, english.Verb(queued, "wait"))
	}
	foot := []string{v.paint(dim, "Ctrl-C stops waiting, not the drain.")}
	if text := activationHint(agents); text != "" {
		foot = slices.Concat(layout.Wrap(v.paint(yellow, text), width, 3), foot)
	}
	maxLines := height - 1 - len(head) - len(foot)
	if len(byHost) > maxLines {
		byHost = v.jobLines(byJob, maxLines)
	}
	return slices.Concat(head, byHost, foot)
}

// deadlineSuffix formats the time until the remaining tasks on a machine are stopped, or returns "".
func (v *drainView) deadlineSuffix(h *api.AgentHold) string {
	if h.Deadline == nil || len(h.Leaving) == 0 || !h.Deadline.After(v.now()) {
		return ""
	}
	return ", to be stopped in " + shortDuration(h.Deadline.Sub(v.now()))
}

// jobLines lists the jobs with remaining tasks, most tasks first, and what one of their tasks waits for.
func (v *drainView) jobLines(left map[string][]api.LeavingTask, maxLines int) (lines []string) {
	jobs := slices.Sorted(maps.Keys(left))
	slices.SortStableFunc(jobs, func(a, b string) int { return cmp.Compare(len(left[b]), len(left[a])) })
	for i, job := range jobs {
		if len(lines) == maxLines-1 && i < len(jobs)-1 {
			return append(lines, fmt.Sprintf("  and of %s", english.Count(len(jobs)-i, "more job")))
		}
		lines = append(lines, fmt.Sprintf("  %s left of %s  %s",
			english.Count(len(left[job]), "task"), job, v.paint(dim, left[job][0].Waits)))
	}
	return lines
}

// line prints a permanent line.
func (v *drainView) line(at time.Time, format string, args ...any) {
	v.screen.PrintLine(v.Err, v.clock(at)+"  "+fmt.Sprintf(format, args...))
	if v.screen != nil {
		v.screen.Draw(v.screen.Frame()) // the next update may take a while
	}
}

func leavingName(t api.LeavingTask) string {
	if t.Instance != nil {
		return fmt.Sprintf("%s/%d", t.Job, *t.Instance)
	}
	return strings.TrimSuffix(t.Job+"/"+t.Run, "/")
}
