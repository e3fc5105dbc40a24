package core

import "slices"

// Bounds of the exponential backoff for resending an unconfirmed KILL, in ms.
const (
	killWaitMin = 10_000
	killWaitMax = 120_000
)

// killQueue has the KILLs that wait for room in their window. Jobs take turns, so that stopping a large one does not
// hold up the others.
type killQueue struct {
	byJob map[*job][]queuedKill // strays have the key nil
	turns []*job
	len   int
}

type queuedKill struct {
	task  *task
	stray *Kill // if task is nil
}

func (q *killQueue) push(j *job, k queuedKill) {
	if q.byJob == nil {
		q.byJob = map[*job][]queuedKill{}
	}
	if q.byJob[j] == nil {
		q.turns = append(q.turns, j)
	}
	q.byJob[j] = append(q.byJob[j], k)
	q.len++
}

func (q *killQueue) pop() queuedKill {
	j := q.turns[0]
	kills := q.byJob[j]
	q.turns = q.turns[1:]
	if len(kills) == 1 {
		delete(q.byJob, j)
	} else {
		q.byJob[j], q.turns = kills[1:], append(q.turns, j)
	}
	q.len--
	if q.len == 0 {
		*q = killQueue{}
	}
	return kills[0]
}

// addStopping adds a launched task to the list of those that are being stopped.
func (ts *tasks) addStopping(t *task) {
	ts.stopping = append(ts.stopping, t)
	t.stoppingIndex = int32(len(ts.stopping))
}

func (ts *tasks) removeStopping(t *task) {
	if t.stoppingIndex == 0 {
		return
	}
	n := len(ts.stopping) - 1
	last := ts.stopping[n]
	ts.stopping[t.stoppingIndex-1], last.stoppingIndex = last, t.stoppingIndex
	ts.stopping, t.stoppingIndex = slices.Delete(ts.stopping, n, n+1), 0
}

// kill sends KILL when it is due and the window has room, and repeats it until the task has ended.
func (ts *tasks) kill(t *task) {
	if !t.live() || !t.stopping() || !t.launched() {
		return
	}
	due := ts.countsFrom(t.rec.StopAt) + t.rec.FirstKillAt() - t.rec.StopAt
	switch {
	case due > ts.now:
		ts.timers.add(timer{at: due, kind: timerKill, task: t})
	case !ts.mesos.subscribed: // resendKills sends it
	case t.holdKill(): // reviewHeldKills sends it
	case ts.now < t.killNext: // the timer is for an earlier KILL
	case t.killBackoff > 0 && t.killBackoff < killWaitMax && ts.isStalled():
		ts.scheduleKillRetry(t) // the last KILL, or its result, is probably still in the master's queue
	case t.killUrgent || !t.killQueued && ts.hasRoomToKill():
		ts.sendKill(t)
	case !t.killQueued:
		t.killQueued = true
		ts.mesos.kills.push(t.job, queuedKill{task: t})
	}
}

// expediteKill lets the next KILL of a task that a user has singled out bypass the window.
func (ts *tasks) expediteKill(t *task) {
	t.killUrgent = true
	if t.killQueued || t.isKillHeld {
		ts.kill(t)
	}
}

// killStray sends one KILL for a task that is not live in our state.
func (ts *tasks) killStray(k Kill) {
	if ts.hasRoomToKill() {
		ts.call(k)
	} else {
		ts.mesos.kills.push(nil, queuedKill{stray: &k})
	}
}

func (ts *tasks) hasRoomToKill() bool {
	return ts.mesos.kills.len == 0 && ts.mesos.windows.kills.room() > 0
}

func (ts *tasks) sendKill(t *task) {
	t.killQueued, t.killUrgent = false, false
	switch grace, isShortened := t.rec.KillGrace(); {
	case t.isPastDeadline && t.outlastsGrace():
		ts.call(t.forceKillCall())
	case isShortened:
		ts.call(ForceKill{Task: t.rec.Id, Agent: t.rec.Agent, Grace: grace})
	default:
		ts.call(Kill{Task: t.rec.Id, Agent: t.rec.Agent})
	}
	ts.scheduleKillRetry(t)
}

// outlastsGrace reports whether a task has work after its command, for which a plain KILL sets no limit.
func (t *task) outlastsGrace() bool {
	return len(t.class.spec.After) > 0 || len(t.class.spec.Outputs) > 0
}

func (t *task) forceKillCall() ForceKill {
	grace := t.class.spec.Stop.Grace.Millis()
	if shorter, ok := t.rec.KillGrace(); ok {
		grace = min(grace, shorter)
	}
	return ForceKill{Task: t.rec.Id, Agent: t.rec.Agent, Grace: grace}
}

// shortenStop kills a stopping task now, with a grace period in ms, and reports whether that is a change. Mesos
// forwards every KILL with its policy (Master::kill, Slave::kill), and the executor keeps the earliest deadline.
func (ts *tasks) shortenStop(t *task, grace int64) bool {
	previous, isSet := t.rec.KillGrace()
	isShorter := !isSet || grace < previous
	if !t.live() || !isShorter {
		return false
	}
	rec := ts.editTask(t)
	rec.EditWaits().KillGrace = &grace
	rec.KillAt = rec.StopAt
	t.killBackoff, t.killNext = 0, 0
	t.killUrgent = true
	ts.kill(t)
	return true
}

// enforceDeadline limits the stop of a task to its grace period, even if that stop has begun.
func (ts *tasks) enforceDeadline(t *task) {
	if t.isPastDeadline {
		return
	}
	t.isPastDeadline = true
	ts.hasten(t)
	if t.outlastsGrace() || t.isKillHeld {
		t.killBackoff, t.killNext = 0, 0
		ts.kill(t)
	}
}

func (ts *tasks) scheduleKillRetry(t *task) {
	t.killBackoff = min(max(2*t.killBackoff, killWaitMin), killWaitMax)
	t.killNext = ts.now + t.killBackoff
	ts.timers.add(timer{at: t.killNext, kind: timerKill, task: t})
}

// resendKills starts over with all KILLs, since those of an earlier subscription may be lost.
func (ts *tasks) resendKills() {
	ts.toResend = slices.Clone(ts.stopping)
	ts.sendQueuedKills()
}

// resendKillsTo starts over with the KILLs for the tasks of an agent that has returned.
func (ts *tasks) resendKillsTo(agent string) {
	if ts.returnedAgents == nil {
		ts.returnedAgents = map[string]bool{}
	}
	ts.returnedAgents[agent] = true
}

// queueKillsToReturnedAgents makes one pass for all agents, since thousands can return in one step.
func (ts *tasks) queueKillsToReturnedAgents() {
	if len(ts.returnedAgents) == 0 {
		return
	}
	for _, t := range ts.stopping {
		hasSentKill := t.killBackoff > 0
		if hasSentKill && ts.returnedAgents[t.rec.Agent] {
			ts.toResend = append(ts.toResend, t)
		}
	}
	ts.returnedAgents = nil
}

// sendQueuedKills fills the window. It reports whether it left work for which no response will cause a step.
func (ts *tasks) sendQueuedKills() (more bool) {
	ts.queueKillsToReturnedAgents()
	batch := takeFirst(&ts.toResend, maxScannedTasks)
	sortByID(batch)
	for _, t := range batch {
		t.killBackoff, t.killNext = 0, 0
		ts.kill(t)
	}
	for n := 0; ts.mesos.kills.len > 0 && ts.mesos.windows.kills.room() > 0; n++ {
		if n == maxScannedTasks {
			return true
		}
		if k := ts.mesos.kills.pop(); k.task == nil {
			if t := ts.taskByID[k.stray.Task]; t == nil || !t.live() || !t.launched() { // still a stray
				ts.call(*k.stray)
			}
		} else if k.task.killQueued && k.task.live() {
			ts.sendKill(k.task)
		}
	}
	return len(ts.toResend) > 0
}

// forceKill ends the hooks of a stopping task after a second request to stop it. Plain KILLs are resent anyway, so the
// signal for this is a KILL with its own grace period.
func (ts *tasks) forceKill(t *task) {
	if t.rec.State == taskKilling && t.stopping() && len(t.class.spec.After) > 0 && ts.mesos.subscribed {
		ts.call(t.forceKillCall())
	}
}

// stopWithoutBlame stops a task for a reason that is not its own fault.
func (ts *tasks) stopWithoutBlame(t *task, reason string) {
	ts.editTask(t).Infrastructure = true
	ts.hasten(t)
	ts.stop(t, reason)
}
