package core

import (
	"math"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// work is a backlog entry: a job whose runs need processing, or a workflow run to advance. It only identifies the
// object. The remaining work is derived from the records, so a new leader does not need its predecessor's backlog.
type work struct {
	job *job
	run *run // nil for the job itself
}

// postpone appends work to its team's backlog. The current step may still process it.
func (ts *tenants) postpone(w work) {
	if w.run == nil {
		if w.job.backlogged {
			return
		}
		w.job.backlogged = true
	}
	t := ts.forJob(w.job)
	t.backlog = append(t.backlog, w)
	if !t.inTurns {
		t.inTurns, ts.turns = true, append(ts.turns, t)
	}
}

// processBacklog gives teams turns in round-robin order until the step's budget is spent, and reports whether it did
// any work. Work added meanwhile waits for the next call.
func (fs *workflows) processBacklog() bool {
	ts := &fs.tenants
	for _, w := range fs.wokenRuns {
		ts.postpone(work{w.job, w})
	}
	fs.wokenRuns = nil
	var due []*tenant
	for _, t := range ts.turns {
		if fs.pauseEnd(t.pause) == 0 {
			t.due, due = len(t.backlog), append(due, t)
		}
	}
	worked := false
	for ; len(due) > 0 && fs.costs.backlog.below(backlogBudget); due = due[1:] {
		t := due[0]
		fs.takeTurn(t)
		if worked = true; t.due > 0 {
			due = append(due, t)
		}
	}
	if worked { // the teams that have waited longest go first next time
		slices.SortStableFunc(ts.turns, func(a, b *tenant) int { return int(a.lastTurn - b.lastTurn) })
	}
	ts.turns = slices.DeleteFunc(ts.turns, func(t *tenant) bool {
		t.inTurns = len(t.backlog) > 0
		return !t.inTurns
	})
	if !worked && len(ts.turns) > 0 {
		fs.throttleTeams()
	}
	return worked
}

// takeTurn works on the backlog of a team until its turn is over. Unfinished work goes to the end of its backlog.
func (fs *workflows) takeTurn(t *tenant) {
	start := fs.costs.spent
	fs.costs.turnEnd = start.plus(turnBudget)
	for t.due > 0 && !fs.turnOver() {
		w := t.backlog[0]
		t.backlog[0], t.backlog = work{}, t.backlog[1:]
		t.due--
		fs.charge(1)
		fs.trace.job(w.job, Advancing)
		if w.run != nil {
			fs.continueWorkflow(w.run)
		} else {
			w.job.backlogged = false
			if !fs.continueJob(w.job) {
				fs.tenants.postpone(w)
			}
		}
	}
	fs.tenants.turnsTaken++
	t.lastTurn = fs.tenants.turnsTaken
	if fs.turnOver() {
		t.busyStep = fs.step
	}
	fs.costs.backlog = fs.costs.backlog.plus(fs.costs.spent.minus(start))
}

// throttleTeams ends the step's backlog processing. Teams that used a full turn pause, and the others continue in the
// next step.
func (fs *workflows) throttleTeams() {
	next := never
	for _, t := range fs.tenants.turns {
		if t.busyStep == fs.step {
			t.pause = fs.pauseAfter(t.name, fs.costs.backlog)
		}
		next = min(next, max(fs.pauseEnd(t.pause), fs.now+minPause))
	}
	fs.stepAt(next)
}

// continueJob processes a job's backlog work until the turn is over, and reports whether it is done.
func (fs *workflows) continueJob(j *job) bool {
	switch {
	case j.gone:
		return true
	case !fs.runs.sweep(j), !fs.runs.createAccepted(j, math.MaxUint64):
		return false
	case j.rec.Removing && j.runs.n == 0 && j.live == 0:
		if fs.dependents.activeRunUsing(j) != nil {
			return true
		}
		done := fs.retention.dropFinished(j)
		if done {
			fs.touch(j)
		}
		return done
	case j.kind() != api.KindWorkflow:
		return true
	}
	fs.wakeStarved(j)
	fs.releaseHeld(j)
	return fs.stopTimedOut(j) && fs.beginRuns(j)
}

// continueWorkflow advances a workflow run, and requeues it if the turn ends first.
func (fs *workflows) continueWorkflow(w *run) {
	f := w.workflow
	if f == nil {
		return
	}
	f.woken = false
	f.advances++
	if !fs.mayAdvance(w) {
		for _, r := range f.ended { // other workflows may need their pool slots
			fs.countChildEnd(f, r)
		}
		f.ended = nil
	} else if !fs.advanceWorkflow(w) {
		fs.wakeWorkflow(w)
		return
	}
	fs.pools.dropUnwanted(w, f)
}
