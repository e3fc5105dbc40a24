package sim

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// workflowRun is a workflow run in the journal. It independently derives the outcomes of the tasks that ran. Package
// oracle checks why the other tasks did not run.
type workflowRun struct {
	c        *checks
	rec      *record.Run
	deploy   *record.Deploy
	spec     *parsedSpec
	children map[string][]*record.Run
}

// outcome is the result of a workflow task.
type outcome uint8

const (
	outcomeOpen outcome = iota // it has not ended, or may still start
	outcomeSucceeded
	outcomeFailed
	outcomeSkipped
)

// workflowRun returns a workflow run, or nil if it was deleted.
func (c *checks) workflowRun(job, id string) *workflowRun {
	w, _ := c.w.journal.decoded[record.RunKey(job, id)].(*record.Run)
	if w == nil {
		return nil
	}
	d := c.w.journal.deploy(job, w.Deploy)
	if d == nil && w.State.Terminal() {
		return nil // a job keeps old deploys only for unfinished runs
	}
	if d == nil {
		c.fail("a run keeps its definition: run %s of %s has that of deploy %d, which is gone", id, job, w.Deploy)
	}
	return &workflowRun{c: c, rec: w, deploy: d, spec: c.specOf(d), children: c.workflows.children[runName{job, id}]}
}

// needs returns the direct upstream tasks of a task.
func (f *workflowRun) needs(task string) []string {
	all := slices.Concat(f.sources(task), f.spec.Tasks[task].Needs, f.spec.Tasks[task].Undoes)
	slices.Sort(all)
	return slices.Compact(all)
}

// sources returns the tasks whose values a task consumes.
func (f *workflowRun) sources(task string) (all []string) {
	t := f.spec.Tasks[task]
	if t.Each != nil && t.Each.From != "" {
		source, _, _ := strings.Cut(t.Each.From, ".")
		all = append(all, source)
	}
	for _, in := range t.Parameters {
		source, _, _ := strings.Cut(in.From, ".")
		all = append(all, source)
	}
	return all
}

// override returns the last terminal entry for a task in the run's Settled list, or nil.
func (f *workflowRun) override(task string) (last *record.ResolvedTask) {
	for _, s := range f.rec.Resolved {
		if s.Task == task && s.State.Terminal() {
			last = s
		}
	}
	return last
}

// recorded returns the outcome that core has recorded for a task, nil if there is none.
func (f *workflowRun) recorded(task string) *record.Outcome {
	rank := slices.Index(slices.Sorted(maps.Keys(f.spec.Tasks)), task)
	for _, o := range f.rec.Progress.GetTasks() {
		if int(o.Task) == rank {
			return o
		}
	}
	return nil
}

// outcome derives the outcome of a task.
func (f *workflowRun) outcome(task string) outcome {
	s, list, recorded := f.override(task), f.children[task], f.recorded(task)
	state, incomplete := recorded.GetState(), len(list) < f.expectedRuns(task)
	isActive := func(r *record.Run) bool { return !r.State.Terminal() }
	switch {
	case s.GetState() == runSucceeded && !slices.ContainsFunc(list, isActive):
		return outcomeSucceeded
	case slices.ContainsFunc(list, isActive), s == nil && recorded == nil:
		return outcomeOpen
	case len(list) == 0 && state == record.OutcomeState_OUTCOME_STATE_SKIPPED:
		return outcomeSkipped
	case s != nil, incomplete && recorded.GetOverrun() == record.Overrun_OVERRUN_STOPPED,
		len(list) == 0 && state >= record.OutcomeState_OUTCOME_STATE_CANCELLED:
		return outcomeFailed
	case incomplete:
		return outcomeOpen
	case slices.ContainsFunc(list, func(r *record.Run) bool { return r.State != runSucceeded }):
		return outcomeFailed
	}
	return outcomeSucceeded
}

// hasFailedByItself reports whether a task has a failed item or could not start, unless it was marked since.
func (f *workflowRun) hasFailedByItself(task string) bool {
	if s := f.override(task); s != nil {
		return s.State == runFailed
	}
	return slices.ContainsFunc(f.children[task], func(r *record.Run) bool { return r.State == runFailed })
}

// expectedRuns returns the total number of child runs that a task needs.
func (f *workflowRun) expectedRuns(task string) int {
	return f.itemCount(task) - int(f.recorded(task).GetDetail().GetKept())
}

// wasCancelled reports whether the run is stopping, and a task that it does not spare has no active run.
func (f *workflowRun) wasCancelled(task string) bool {
	isSpared := task == teardownName || f.spec.Tasks[task].When == api.WhenEnded
	isActive := func(r *record.Run) bool { return !r.State.Terminal() }
	return f.rec.IsStopping() && !isSpared && !slices.ContainsFunc(f.children[task], isActive)
}

// trigger evaluates a task's trigger rule: outcomeSucceeded if it may start, outcomeSkipped if it must not, and
// outcomeOpen if that is undecided.
func (f *workflowRun) trigger(task string) outcome {
	if task == teardownName {
		return f.teardownTrigger()
	}
	n, outcomes := map[outcome]int{}, map[string]outcome{}
	needs := f.needs(task)
	for _, need := range needs {
		outcomes[need] = f.outcome(need)
		if outcomes[need] == outcomeOpen && f.wasCancelled(need) {
			outcomes[need] = outcomeFailed
		}
		n[outcomes[need]]++
	}
	when := f.spec.Tasks[task].When
	endedLate := func(need string) bool {
		return outcomes[need] != outcomeOpen && f.recorded(need).GetOverrun() != record.Overrun_OVERRUN_NONE
	}
	hasFailure := n[outcomeFailed] > 0 || slices.ContainsFunc(needs, endedLate)
	starts := len(needs) == 0 || when == api.WhenFailed && hasFailure
	if !starts && n[outcomeOpen] > 0 ||
		slices.ContainsFunc(f.sources(task), func(source string) bool { return outcomes[source] == outcomeOpen }) {
		return outcomeOpen
	}
	starts = starts || when == api.WhenEnded ||
		when != api.WhenFailed && n[outcomeFailed] == 0 && n[outcomeSucceeded] > 0
	for _, need := range needs {
		skips := func(r *record.Run) bool { return valuesOf(r)["skip"] == task }
		if outcomes[need] == outcomeSucceeded && f.override(need) == nil &&
			slices.ContainsFunc(f.children[need], skips) {
			starts = false
		}
	}
	if !starts {
		return outcomeSkipped
	}
	return outcomeSucceeded
}

// startViolation returns the reason why a task should not have started, or "".
func (f *workflowRun) startViolation(task string) string {
	for _, r := range f.children[task] {
		if !slices.Contains(f.c.workflows.childrenCreated, r) {
			return "" // an earlier item of the task has already started
		}
	}
	// A handler that waited for a pool still runs if the failure was marked, or a later task skips it.
	if f.trigger(task) == outcomeSucceeded || f.spec.Tasks[task].When == api.WhenFailed &&
		f.recorded(task).GetDetail().GetReadyAt() < f.children[task][0].CreatedAt {
		return ""
	}
	return "the tasks are:\n" + f.String()
}

// String describes the tasks of the run, to help with a failure.
func (f *workflowRun) String() string {
	var b strings.Builder
	for _, name := range f.spec.TaskNames() {
		t := f.spec.Tasks[name]
		fmt.Fprintf(&b, "%s is %s, needs %v %s, has %d of %d items, settled: %v\n",
			name, [...]string{"open", "good", "bad", "skipped"}[f.outcome(name)],
			f.needs(name), t.When, len(f.children[name]), f.itemCount(name), f.override(name))
		for _, r := range f.children[name] {
			fmt.Fprintf(&b, "  %s of %s is %v, %s\n", r.Id, r.Job, r.State, r.Values)
		}
	}
	return b.String()
}

// values returns the output values of a task without items.
func (f *workflowRun) values(task string) map[string]string {
	if s := f.override(task); s != nil {
		return valuesOf(&record.Run{Values: s.Values})
	}
	if children := f.children[task]; len(children) == 1 && f.spec.Tasks[task].Each == nil {
		return valuesOf(children[0])
	}
	return nil
}

// itemCount returns the number of a task's items. If its source task has items itself, there is one for each of them.
func (f *workflowRun) itemCount(task string) int {
	e := f.spec.Tasks[task].Each
	if e == nil {
		return 1
	}
	if e.From == "" {
		return len(e.Items)
	}
	source, name, _ := strings.Cut(e.From, ".")
	if f.override(source) == nil && f.spec.Tasks[source].Each != nil {
		return len(f.children[source]) + int(f.recorded(source).GetDetail().GetKept())
	}
	return len(parseList(f.values(source)[name]))
}

func parseList(text string) []string {
	var all []string
	if text != "" && json.Unmarshal([]byte(text), &all) != nil {
		return []string{text}
	}
	return all
}

// workflowMismatch describes an unfinished workflow run that has no valid reason to wait, or returns "".
func (c *checks) workflowMismatch(w *record.Run) string {
	if w.State.Terminal() {
		return ""
	}
	f, j := c.workflowRun(w.Job, w.Id), c.w.journal.job(w.Job)
	if w.State == runActive {
		return f.stuckReason(j.Paused)
	}
	reason := w.Reason
	waits := func(a api.Hook) bool {
		other := c.w.journal.job(a.Job)
		switch {
		case !strings.Contains(reason, a.Job):
			return false
		case strings.Contains(reason, "does not exist"):
			return other == nil
		case other == nil:
			return false
		case strings.Contains(reason, "a successful run of"):
			return true // the newest run is known to core alone
		}
		isUnfinished := func(r *record.Run) bool { return r.Job == a.Job && !r.State.Terminal() }
		if strings.Contains(reason, "has an unfinished run") {
			return slices.ContainsFunc(c.w.journal.runs(), isUnfinished)
		}
		return slices.ContainsFunc(c.upstreamInstants(a.Job, w.Since, w.Instant), func(at time.Time) bool {
			isRepeat := func(r *record.Run) bool { return isUnfinished(r) && max(r.Instant, r.CountsFor) == at.Unix() }
			return strings.Contains(reason, at.In(c.spec(other).schedule.Location()).Format("2006-01-02 15:04 MST")) &&
				(!c.workflows.covered[a.Job][at.Unix()] || slices.ContainsFunc(c.w.journal.runs(), isRepeat))
		})
	}
	turn := strings.HasPrefix(reason, "waits for its turn") &&
		slices.ContainsFunc(c.w.journal.runs(), func(r *record.Run) bool {
			return r.Job == w.Job && r.State == runActive
		})
	if j.Paused || turn || slices.ContainsFunc(f.spec.After, waits) {
		return ""
	}
	return fmt.Sprintf("run %s of %s waits for nothing: %q", w.Id, w.Job, reason)
}

// stuckReason describes the progress that an active run should have made, or returns "".
func (f *workflowRun) stuckReason(paused bool) string {
	ended := true
	for name, t := range f.spec.Tasks {
		if f.outcome(name) != outcomeOpen {
			continue
		}
		ended = false
		active := 0
		for _, r := range f.children[name] {
			if !r.State.Terminal() {
				active++
			}
		}
		team := api.JobKey(f.rec.Job).Team()
		pool, _ := f.c.w.journal.decoded[record.PoolKey(team+"/"+t.Pool)].(*record.Pool)
		switch {
		case f.recorded(name) == nil && !f.rec.IsStopping() && f.trigger(name) != outcomeOpen:
			return fmt.Sprintf("%s of run %s of %s could be decided, and is not", name, f.rec.Id, f.rec.Job)
		case paused, f.rec.IsStopping(), f.recorded(name) == nil,
			f.recorded(name).GetOverrun() == record.Overrun_OVERRUN_STOPPED,
			len(f.children[name]) >= f.expectedRuns(name), t.Limit > 0 && active >= t.Limit,
			f.override(name) != nil, pool != nil && f.c.poolUsage(pool.Name) >= int(pool.Slots):
			continue
		}
		return fmt.Sprintf("%s of run %s of %s could start, and does not", name, f.rec.Id, f.rec.Job)
	}
	if ended {
		return fmt.Sprintf("all tasks of run %s of %s have ended, and it has not", f.rec.Id, f.rec.Job)
	}
	return ""
}
