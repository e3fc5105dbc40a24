package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	runSucceeded = record.RunState_RUN_STATE_SUCCEEDED
	runFailed    = record.RunState_RUN_STATE_FAILED
	runCancelled = record.RunState_RUN_STATE_CANCELLED
)

// workflowChecks check the runs of workflows from their records, without the rules of package flow.
type workflowChecks struct {
	children map[runName]map[string][]*record.Run // child runs, by workflow run and task
	done     map[string]string                    // by interval, task and item: the run in which it succeeded
	// By job: the instants that had a run, and whether the last one has succeeded.
	covered map[string]map[int64]bool
	// derived is the progress that checkDerivedProgress has last compared.
	derived map[string]string

	// In this entry:
	created, begun, ended, childrenCreated []*record.Run
	deleted                                []*record.Run
	marked                                 map[string]bool // runs with a task that a user has marked
	resized                                map[string]bool // pools
}

func newWorkflowChecks() workflowChecks {
	return workflowChecks{children: map[runName]map[string][]*record.Run{}, done: map[string]string{},
		covered: map[string]map[int64]bool{},
		marked:  map[string]bool{}, resized: map[string]bool{}}
}

func (wc *workflowChecks) forget(job string) {
	delete(wc.covered, job)
	maps.DeleteFunc(wc.children, func(r runName, _ map[string][]*record.Run) bool { return r.job == job })
	maps.DeleteFunc(wc.done, func(desc string, _ string) bool { return strings.HasPrefix(desc, job+" ") })
}

// observeWorkflowRun checks a written run, and records its effect on workflows for checkWorkflows.
func (c *checks) observeWorkflowRun(before, after *record.Run) {
	wc := &c.workflows
	ends := after.State.Terminal() && !before.GetState().Terminal()
	if ends || before == nil {
		c.recordInstant(after)
	}
	if p := after.Parent; p != nil {
		c.childWritten(before, after, ends)
		return
	}
	if !isWorkflow(after.Job) {
		return
	}
	if before == nil && !ends {
		wc.created = append(wc.created, after)
	}
	if before.GetState() != runActive && after.State == runActive {
		wc.begun = append(wc.begun, after)
	}
	if ends {
		wc.ended = append(wc.ended, after)
	}
	if before.GetState() == runActive && before.Deploy != after.Deploy {
		c.fail("a run keeps its definition: run %s of %s had that of deploy %d, and has that of deploy %d",
			after.Id, after.Job, before.Deploy, after.Deploy)
	}
	for _, s := range before.GetResolved() {
		if !slices.ContainsFunc(after.Resolved,
			func(current *record.ResolvedTask) bool { return current.Task == s.Task }) {
			c.fail("a settled task stays so: run %s of %s has forgotten %s", after.Id, after.Job, s.Task)
		}
	}
	if before != nil && !slices.EqualFunc(before.Resolved, after.Resolved,
		func(a, b *record.ResolvedTask) bool { return a.By == b.By }) {
		wc.marked[after.Id] = true
	}
}

// observeRestored records a run that was restored from a backup.
func (wc *workflowChecks) observeRestored(r *record.Run) {
	if r.Parent != nil {
		wc.recordChild(r)
	}
}

// recordChild records the newest version of a child run.
func (wc *workflowChecks) recordChild(after *record.Run) {
	p := after.Parent
	parent := runName{p.Job, p.Run}
	if wc.children[parent] == nil {
		wc.children[parent] = map[string][]*record.Run{}
	}
	list := wc.children[parent][p.Task]
	if i := slices.IndexFunc(list, func(r *record.Run) bool { return r.Id == after.Id }); i >= 0 {
		list[i] = after
	} else {
		list = append(list, after)
	}
	wc.children[parent][p.Task] = list
}

func (c *checks) childWritten(before, after *record.Run, ends bool) {
	wc := &c.workflows
	wc.recordChild(after)
	if before == nil {
		wc.childrenCreated = append(wc.childrenCreated, after)
	}
	if ends && after.State == runSucceeded {
		c.checkChildSucceeded(after)
	}
}

// recordInstant records that a job had a run for an instant, and whether the run succeeded.
func (c *checks) recordInstant(r *record.Run) {
	j, at := c.w.journal.job(r.Job), max(r.Instant, r.CountsFor)
	if j == nil || at == 0 || !c.w.has(withWorkflows) {
		return
	}
	if c.workflows.covered[r.Job] == nil {
		c.workflows.covered[r.Job] = map[int64]bool{}
	}
	covered := c.workflows.covered[r.Job]
	if r.Missed > 1 { // it stands for earlier instants too
		at = c.spec(j).schedule.Latest(time.Time{}, time.Unix(at, 0), int(r.Missed))[0].Unix()
	}
	covered[at] = r.State == runSucceeded || covered[at] && (r.StartedAt == 0 || !r.State.Terminal())
}

// checkChildSucceeded checks that each task of an interval succeeds at most once, unless a user requests a rerun, and
// that its values come from the attempt that succeeded.
func (c *checks) checkChildSucceeded(r *record.Run) {
	if x := c.tasks.executors[r.Task]; x != nil && x.values != "" && x.values != string(r.Values) {
		c.fail("values are those of the task that succeeded: run %s of %s has %s, and %s wrote %s",
			r.Id, r.Job, r.Values, r.Task, x.values)
	}
	w, _ := c.w.journal.decoded[record.RunKey(r.Parent.Job, r.Parent.Run)].(*record.Run)
	if w == nil || w.Instant == 0 {
		return
	}
	desc := fmt.Sprintf("%s at %d: %s, item %d", w.Job, w.Instant, r.Parent.Task, r.Parent.Item)
	if earlier := c.workflows.done[desc]; earlier != "" && w.RequestedBy == "" {
		c.fail("each task of an interval succeeds at most once: %s in run %s, and again in %s", desc, earlier, w.Id)
	}
	c.workflows.done[desc] = w.Id
}

// checkWorkflows checks an entry's changes to workflow runs and child runs.
func (c *checks) checkWorkflows() {
	wc := &c.workflows
	for _, r := range wc.childrenCreated {
		c.checkChildStarted(r)
	}
	for _, w := range wc.created {
		c.checkWorkflowCreated(w)
	}
	for _, w := range wc.begun {
		c.checkWorkflowStarted(w)
	}
	for _, w := range wc.ended {
		c.checkWorkflowEnded(w)
	}
	for _, r := range wc.deleted {
		c.checkChildDeleted(r)
	}
	wc.childrenCreated, wc.created, wc.begun, wc.ended, wc.deleted = nil, nil, nil, nil, nil
	clear(wc.marked)
	clear(wc.resized)
}

// checkChildDeleted checks that child runs are retained until their workflow run has ended, since the next leader needs
// them.
func (c *checks) checkChildDeleted(r *record.Run) {
	if r.Parent == nil {
		return
	}
	w := c.workflowRun(r.Parent.Job, r.Parent.Run)
	if w != nil && !w.rec.State.Terminal() && !w.rec.IsStopping() && c.w.journal.job(r.Job) != nil {
		c.fail("the tasks of a run stay as long as the run: %s of %s is gone, and run %s of %s continues",
			r.Id, r.Job, w.rec.Id, w.rec.Job)
	}
}

// hasUnfinishedParent reports whether a run is a child of a workflow run that has not ended.
func (c *checks) hasUnfinishedParent(job, id string) bool {
	r, _ := c.w.journal.decoded[record.RunKey(job, id)].(*record.Run)
	if r.GetParent() == nil {
		return false
	}
	w, _ := c.w.journal.decoded[record.RunKey(r.Parent.Job, r.Parent.Run)].(*record.Run)
	return w != nil && !w.State.Terminal()
}

// checkChildStarted checks that a workflow task starts after its dependencies, matches its run's definition, and
// respects its limit and pool.
func (c *checks) checkChildStarted(r *record.Run) {
	w := c.workflowRun(r.Parent.Job, r.Parent.Run)
	if w == nil {
		return // removed in the same entry
	}
	name := r.Parent.Task
	t := w.spec.Tasks[name]
	desc := fmt.Sprintf("%s of run %s of %s", name, w.rec.Id, w.rec.Job)
	switch {
	case t == nil, t.Run == "" && r.Deploy != w.deploy.TaskDeploys[name], t.Run != "" && r.Job != t.Run:
		c.fail("a run keeps its definition: it has no %s as run %s of %s, deploy %d", desc, r.Id, r.Job, r.Deploy)
	case slices.ContainsFunc(w.rec.Resolved, func(s *record.ResolvedTask) bool {
		return s.Task == name && s.Run != ""
	}):
		c.fail("each task of an interval succeeds at most once: %s starts again, and has ended in the run that "+
			"this one repeats", desc)
	}
	active := 0
	for _, other := range w.children[name] {
		if !other.State.Terminal() {
			active++
		}
		if other.Id != r.Id && other.Parent.Item == r.Parent.Item {
			c.fail("each task of an interval succeeds at most once: item %d of %s starts as %s and as %s",
				r.Parent.Item, desc, other.Id, r.Id)
		}
	}
	if t.Limit > 0 && active > t.Limit {
		c.fail("limits are respected: %d items of %s run at a time, and %d are allowed", active, desc, t.Limit)
	}
	if reason := w.startViolation(name); reason != "" && !c.workflows.marked[w.rec.Id] {
		c.fail("no task starts before what it needs: %s starts, and %s", desc, reason)
	}
	if t.Pool != "" {
		c.checkPool(r.Parent.Job, t.Pool)
	}
}

// checkPool checks that no more tasks use a pool than it has slots.
func (c *checks) checkPool(workflow, pool string) {
	team := api.JobKey(workflow).Team()
	name := team + "/" + pool
	p, _ := c.w.journal.decoded[record.PoolKey(name)].(*record.Pool)
	if used := c.poolUsage(name); p != nil && !c.workflows.resized[name] && used > int(p.Slots) {
		c.fail("pools are respected: %d tasks use %s, which has %d slots", used, name, p.Slots)
	}
}

// isSlotDue reports whether a retry's backoff has ended, and its pool has a free slot.
func (c *checks) isSlotDue(r *record.Run, t *record.Task) bool {
	name := api.JobKey(r.Job).Team() + "/" + c.workflowRun(r.Parent.Job, r.Parent.Run).spec.Tasks[r.Parent.Task].Pool
	p, _ := c.w.journal.decoded[record.PoolKey(name)].(*record.Pool)
	leader := c.w.leader()
	return leader != nil && t.NotBefore <= leader.coreAt && (p == nil || c.poolUsage(name) < int(p.Slots))
}

// poolUsage returns how many tasks use a pool.
func (c *checks) poolUsage(name string) (used int) {
	for _, r := range c.w.journal.runs() {
		if r.Parent == nil || r.State.Terminal() || r.AwaitsSlot && c.w.journal.task(r.Task).GetState() == taskPending {
			continue
		}
		team := api.JobKey(r.Parent.Job).Team()
		if w := c.workflowRun(r.Parent.Job, r.Parent.Run); w != nil && w.spec.Tasks[r.Parent.Task].Pool != "" &&
			team+"/"+w.spec.Tasks[r.Parent.Task].Pool == name {
			used++
		}
	}
	return used
}
