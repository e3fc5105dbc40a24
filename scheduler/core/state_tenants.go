package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// tenants tracks each team's use of the scheduler itself: pending tasks, memory, and backlog turns. All of it is
// derived from the records.
type tenants struct {
	byName  map[string]*tenant
	pending int // of all teams
	busy    int // how many teams have something pending

	turns      []*tenant // teams with a backlog, in the order of their next turns
	turnsTaken int64
	active     [2]activity // of the two teams that have sent requests last, the latest first

	isSingleTeam   bool   // all jobs belong to one team
	singleTeamStep uint64 // the step that computed isSingleTeam
}

// tenant is one team's usage.
type tenant struct {
	name        string
	tasks       int // pending ones
	waiting     int // runs without a task yet
	bulk        int // see tenants.addRun
	activeTasks int // see maxTeamActiveTasks

	backlog  []work
	inTurns  bool
	due      int    // how much of the backlog the current round handles
	lastTurn int64  // tenants.turnsTaken after its last one
	busyStep uint64 // last step in which it used up a turn
	pause    pause
}

// childLoad is the load of a workflow's active runs and their child runs.
type childLoad struct {
	activeTasks int    // see maxActiveTasks
	pending     int    // tasks
	bulk        int    // input of unfinished child runs; see tenants.addRun
	starved     []*run // cannot start a task because too much is pending, oldest first
}

func (t *tenant) pending() int { return t.tasks + t.waiting }

// forJob returns the tenant of a job's team, creating it if needed.
func (ts *tenants) forJob(j *job) *tenant {
	if j.tenant == nil {
		if ts.byName == nil {
			ts.byName = map[string]*tenant{}
		}
		if ts.byName[j.team] == nil {
			ts.byName[j.team] = &tenant{name: j.team}
		}
		j.tenant = ts.byName[j.team]
	}
	return j.tenant
}

// workflowOf returns the workflow that has started a run, nil if there is none. r may be nil.
func workflowOf(jobs map[string]*job, r *run) *job {
	if r == nil || r.rec.Parent == nil {
		return nil
	}
	return jobs[r.rec.Parent.Job]
}

func (ts *tenants) countPending(j *job, tasks, waiting int) {
	t := ts.forJob(j)
	ts.busy -= min(t.pending(), 1)
	t.tasks, t.waiting, ts.pending = t.tasks+tasks, t.waiting+waiting, ts.pending+tasks+waiting
	ts.busy += min(t.pending(), 1)
}

// countTask counts a task that becomes pending, or with -1 one that no longer is.
func (ts *tenants) countTask(t *task, workflow *job, n int) {
	ts.countPending(t.job, n, 0)
	if workflow != nil {
		workflow.children.pending += n
	}
}

// smallInput is the input of a run that costs no more than the run itself, in bytes.
const smallInput = 1 << 10

// bulkOf returns how many bytes of a run's input count against the limits of unfinished runs.
func bulkOf(input int) int { return max(input-smallInput, 0) }

func storedInput(rec *record.Run) int {
	return sizeOf(rec.Parameters) + sizeOf(rec.Env) + resolvedSize(rec.Resolved)
}

// addRun counts an unfinished run until removeRun. Its input is charged to the workflow that started it, or else to its
// team: waiting runs must not take the capacity that active ones need to finish.
func (ts *tenants) addRun(r *run, workflow *job) {
	r.bulk = int32(bulkOf(storedInput(r.rec) + r.sharedInput()))
	ts.countRun(r, workflow, 1)
}

func (ts *tenants) removeRun(r *run, workflow *job) { ts.countRun(r, workflow, -1) }

func (ts *tenants) countRun(r *run, workflow *job, n int) {
	if r.rec.State == runWaiting {
		ts.countPending(r.job, 0, n)
	}
	if workflow != nil {
		workflow.children.bulk += n * int(r.bulk)
	} else if r.rec.Parent == nil {
		ts.forJob(r.job).bulk += n * int(r.bulk)
	}
}

// countWorkflow counts the tasks of a workflow's run that begins, or with -1 of one that ends.
func (ts *tenants) countWorkflow(w *run, n int) {
	w.job.children.activeTasks += n * len(w.workflow.tasks)
	ts.forJob(w.job).activeTasks += n * len(w.workflow.tasks)
}

const (
	// reserveDivisor gives the fraction of limits.pending that no team can take from the others: a tenth.
	reserveDivisor = 10
	// maxTeamBulk limits the input of the unfinished runs of a team, in bytes.
	maxTeamBulk = 512 << 20
	// A workflow starts more tasks only while fewer than maxPendingChildren of its tasks are pending, and their
	// unfinished runs have less than maxChildBulk bytes of input. Items that have not started cost no memory.
	maxPendingChildren = 20_000
	maxChildBulk       = 32 << 20
)

// guaranteedShare returns how many tasks and runs a team may have pending, regardless of other teams.
func (o *offers) guaranteedShare(t *tenant) int {
	teams := o.tenants.busy + 1 - min(t.pending(), 1)
	return max(o.cfg.MaxPending/max(teams, reserveDivisor), 1)
}

// pendingShare returns how many tasks and runs a team may have pending now: the limit, less other teams' usage and a
// reserve for them.
func (o *offers) pendingShare(t *tenant) int {
	limit, others := o.cfg.MaxPending, o.tenants.pending-t.pending()
	if others == 0 && o.hasSoleTeam() {
		return limit
	}
	return max(limit-limit/reserveDivisor-others, o.guaranteedShare(t))
}

// hasSoleTeam reports whether all jobs belong to one team.
func (o *offers) hasSoleTeam() bool {
	ts := &o.tenants
	if ts.singleTeamStep == o.step {
		return ts.isSingleTeam
	}
	ts.singleTeamStep, ts.isSingleTeam = o.step, true
	team := ""
	for _, j := range o.jobByKey {
		if team != "" && j.team != team {
			ts.isSingleTeam = false
			break
		}
		team = j.team
	}
	return ts.isSingleTeam
}

// exceedsShare reports whether a team cannot have n more tasks or runs pending.
func (o *offers) exceedsShare(t *tenant, n int) bool {
	limit := o.cfg.MaxPending
	return o.tenants.pending+n > limit-limit/reserveDivisor && t.pending()+n > o.pendingShare(t)
}

// describeShare describes a team's use of its share.
func (o *offers) describeShare(t *tenant) string {
	return fmt.Sprintf("team %s has %d pending tasks and waiting runs, and its share is %d of the %d that this "+
		"scheduler allows (limits.pending in its configuration)",
		t.name, t.pending(), o.pendingShare(t), o.cfg.MaxPending)
}

// checkShare returns an error if the team of a job cannot have n more runs, with bulk bytes of input.
func (rn *runs) checkShare(j *job, n, bulk int) *Error {
	t := rn.tenants.forJob(j)
	if rn.offers.exceedsShare(t, n) {
		return conflict("%s: start these %d runs later", rn.offers.describeShare(t), n)
	}
	if bulk > 0 && t.bulk+bulk > maxTeamBulk {
		return conflict("the unfinished runs of team %s would have more than %d MiB of parameters, variables and kept "+
			"values: start these %d runs later, or put large data in a store", t.name, maxTeamBulk>>20, n)
	}
	return nil
}

// starvedReason returns the reason why a workflow cannot start another task now, "" if it can. The team's waiting runs
// alone never block it, since they may be waiting for this run.
func (fs *workflows) starvedReason(j *job) string {
	o, t := fs.runs.offers, fs.tenants.forJob(j)
	switch {
	case j.children.pending >= maxPendingChildren:
		return fmt.Sprintf("waits to start more tasks, since %d tasks of this workflow are pending", maxPendingChildren)
	case j.children.bulk >= maxChildBulk:
		return fmt.Sprintf("waits to start more tasks, since the unfinished tasks of this workflow have %d MiB of "+
			"parameters", maxChildBulk>>20)
	case o.exceedsShare(t, 1) && t.tasks >= o.guaranteedShare(t):
		return "waits to start more tasks, since " + o.describeShare(t)
	}
	return ""
}
