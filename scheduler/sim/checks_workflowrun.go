package sim

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// checkWorkflowCreated checks that an interval has only one unfinished run, and that a backfill skips intervals that
// have succeeded.
func (c *checks) checkWorkflowCreated(w *record.Run) {
	c.w.cover("workflow run made")
	if w.Instant == 0 {
		return
	}
	for _, other := range c.w.journal.runs() {
		if other.Job == w.Job && other.Id != w.Id && other.Instant == w.Instant && !other.State.Terminal() {
			c.fail("an interval has one run at a time: that of %s at %d has %s and %s",
				w.Job, w.Instant, other.Id, w.Id)
		}
	}
	r := c.w.users.byName[w.RequestedBy]
	if r == nil {
		return
	}
	if op, ok := r.Op.(core.Backfill); ok {
		c.w.cover("workflow backfilled")
		if !op.IncludeSucceeded && c.workflows.covered[w.Job][w.Instant] {
			c.fail("a backfill leaves out what has been done: run %s of %s starts again", w.Id, w.Job)
		}
	}
}

// checkWorkflowStarted checks that a workflow run respects its concurrency limit and has waited for its upstream jobs.
func (c *checks) checkWorkflowStarted(w *record.Run) {
	f := c.workflowRun(w.Job, w.Id)
	if f == nil {
		return
	}
	active := 0
	for _, other := range c.w.journal.runs() {
		if other.Job == w.Job && other.State == runActive && (other.MaxParallel > 0) == (w.MaxParallel > 0) &&
			(w.MaxParallel == 0 || other.Group == w.Group) {
			active++
		}
	}
	limit := int(w.MaxParallel)
	if r := c.w.users.byName[w.RequestedBy]; r != nil && limit > 0 && w.RerunOf == "" {
		limit = r.Op.(core.Backfill).MaxParallel
	}
	if s := c.spec(c.w.journal.job(w.Job)).Schedule; limit == 0 && s != nil {
		if limit = 1; s.Overlap == api.OverlapAllow {
			limit = s.MaxRuns
		}
	}
	if limit > 0 && active > limit && !c.userChanged[w.Job] {
		c.fail("runs wait for their turn: %d of %s are active, and %d are allowed", active, w.Job, limit)
	}
	if w.SkipUpstreamWait || w.TeardownsOnly || w.Instant == 0 {
		return
	}
	for _, a := range f.spec.After {
		for _, at := range c.upstreamInstants(a.Job, w.Since, w.Instant) {
			if a.Interval != api.IntervalLatest && !c.workflows.covered[a.Job][at.Unix()] && !c.userChanged[a.Job] {
				c.fail("a workflow waits for other jobs: run %s of %s begins before %s has succeeded for %v",
					w.Id, w.Job, a.Job, at)
			}
		}
	}
}

// upstreamInstants returns the instants of a job that a workflow's interval depends on.
func (c *checks) upstreamInstants(job string, since, through int64) []time.Time {
	j := c.w.journal.job(job)
	if j == nil {
		return []time.Time{time.Unix(through, 0)}
	}
	if known := slices.Collect(maps.Keys(c.workflows.covered[job])); len(known) > 0 {
		since = max(since, slices.Min(known)-1)
	}
	due, _ := c.spec(j).schedule.Between(time.Unix(since, 0), time.Unix(through, 0), 10_000)
	if len(due) == 0 {
		due = []time.Time{c.spec(j).schedule.Next(time.Unix(since, 0))}
	}
	return due
}

// checkWorkflowEnded checks that a workflow run ends after all of its tasks, in the state that their outcomes imply,
// and with a reason.
func (c *checks) checkWorkflowEnded(w *record.Run) {
	if w.State != runSucceeded && w.Reason == "" {
		c.fail("every run ends with a reason: run %s of %s is %v", w.Id, w.Job, w.State)
	}
	f := c.workflowRun(w.Job, w.Id)
	if f == nil || w.StartedAt == 0 {
		return
	}
	failedTask := ""
	for _, name := range f.spec.TaskNames() {
		for _, r := range f.children[name] {
			// Otherwise it was deleted with its job.
			if !r.State.Terminal() && c.w.journal.decoded[record.RunKey(r.Job, r.Id)] != nil {
				c.fail("a run ends after its tasks: run %s of %s is %v, and %s is active", w.Id, w.Job, w.State, name)
			}
		}
		switch f.outcome(name) {
		case outcomeOpen:
			if !w.IsStopping() {
				c.fail("a run ends after its tasks: run %s of %s is %v, and %s has not ended:\n%s",
					w.Id, w.Job, w.State, name, f)
			}
			if f.hasFailedByItself(name) { // the cancel came before its last items
				failedTask = name
			}
		case outcomeFailed:
			failedTask = name
		}
	}
	isReplaced := w.Stop == record.RunStop_RUN_STOP_REPLACED
	failedBeforeReplacement := isReplaced && slices.ContainsFunc(f.spec.TaskNames(), f.hasFailedByItself)
	cancelCounts := w.IsStopping() && !f.wasCancelledInCleanup()
	isCancelled := cancelCounts || f.staysCancelled()
	stoppedByRestore := isCancelled && w.Stop == record.RunStop_RUN_STOP_RESTORED
	mustFail := w.TimedOut || failedBeforeReplacement || stoppedByRestore || !isCancelled && failedTask != ""
	c.checkTeardownRan(f)
	switch {
	case (w.State == runCancelled) != (isCancelled && !mustFail), (w.State == runFailed) != mustFail:
		c.fail("a run ends as its tasks do: run %s of %s is %v (%s), cancelled: %v, and its bad task is %q",
			w.Id, w.Job, w.State, w.Reason, w.IsStopping(), failedTask)
	case w.TimedOut:
		c.w.cover("workflow run overdue")
	default:
		c.w.cover("workflow run " + strings.ToLower(strings.TrimPrefix(w.State.String(), "RUN_STATE_")))
	}
}

// checkDerivedProgress checks that a new leader would derive the same workflow progress from the journal as the current
// one has. It skips leaders that saw a clock jump, which restarts timeouts and which a successor cannot know about.
func (c *checks) checkDerivedProgress() {
	s := c.w.leader()
	if !c.w.has(withWorkflows) || s == nil || s.leapt || s.reloads || len(s.decided) > 0 || s.append != nil ||
		s.index != c.w.journal.index {
		return
	}
	if s.core.Backlog() > 0 {
		return // it has yet to act on what the journal has
	}
	want := s.core.DescribeWorkflows()
	if len(want) == 0 || maps.Equal(want, c.workflows.derived) {
		return // loading a core is the slowest of all checks
	}
	c.workflows.derived = want
	next, err := core.Load(c.w.config(), c.w.journal.all())
	if err != nil {
		c.fail("the state cannot be loaded: %v", err)
	}
	next.Step(s.coreAt, []core.Input{
		core.Elected{Scheduler: "next", Incarnation: "next"}, core.ClockBehind{By: s.behind},
	})
	got := next.DescribeWorkflows()
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if want[key] != got[key] {
			c.fail("the next leader continues where this one was: %s was\n%s\nand is\n%s", key, want[key], got[key])
		}
	}
}

func valuesOf(r *record.Run) map[string]string {
	var v map[string]string
	if json.Unmarshal(r.Values, &v) != nil {
		return nil
	}
	return v
}
