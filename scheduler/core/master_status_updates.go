package core

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/connection"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// taskStateOf maps the task states of Mesos. GONE_BY_OPERATOR is an operator's promise that
// the agent will not return, so the task is lost. If it returns anyway, it is killed like
// every task that has ended.
var taskStateOf = map[MesosState]record.TaskState{
	MesosStaging:        taskStaging,
	MesosStarting:       taskStarting,
	MesosRunning:        taskRunning,
	MesosKilling:        taskKilling,
	MesosFinished:       taskFinished,
	MesosFailed:         taskFailed,
	MesosKilled:         taskKilled,
	MesosError:          taskFailed,
	MesosLost:           taskLost,
	MesosDropped:        taskLost,
	MesosGone:           taskLost,
	MesosGoneByOperator: taskLost,
	MesosUnreachable:    taskUnreachable,
	MesosUnknown:        taskUnreachable,
}

// handleUpdate handles a status update. The acknowledgement is in the same Ready, so it is sent
// only once the change is durable.
func (m *master) handleUpdate(u *Update) {
	t := m.taskByID[u.Task]
	stillStopping := t != nil && t.live() && t.launched() && u.Agent == t.rec.Agent && m.isStillStopping(t, u)
	if len(u.UUID) > 0 && !stillStopping {
		m.call(Acknowledge{Task: u.Task, Agent: u.Agent, UUID: u.UUID})
	}
	if m.inRestoreGrace() && u.Task == m.sentinelTask() {
		m.markAllReported()
		return
	}
	u.Message, u.Reason = redactedText(u.Message), validText(u.Reason)
	if t == nil || !t.live() || !t.launched() {
		m.handleStray(u)
		return
	}
	if u.Agent != "" && u.Agent != t.rec.Agent {
		return // not the agent that the task was launched on
	}
	m.markReported(t)
	if len(u.UUID) > 0 && bytes.Equal(t.rec.UpdateUuid, u.UUID) {
		return // repeated
	}
	if t.rec.State == taskUnreachable && u.isFromConnectedAgent() {
		m.noteSignOfLife(t.rec.Agent)
	}
	if t.rec.IsPresumedLost() && !m.handlePresumedLost(t, u) {
		return
	}
	to := taskStateOf[u.State]
	if stillStopping {
		m.deferGone(t, u.UUID)
		to, u.UUID = taskKilling, nil // its repetition must not count as a duplicate
	}
	if u.State == MesosUnknown && t.rec.State == taskLaunching {
		to = taskLost // the launch never arrived
	}
	if (to == taskStaging || to == taskStarting) && t.rec.State == taskUnreachable && t.rec.RunningAt != 0 {
		to = taskRunning // the master's state is behind, and the agent's retry of TASK_RUNNING counts as a duplicate
	}
	m.replayCoalesced(t, u)
	changes := canTransition(t.rec.State, to)
	if !changes && to != t.rec.State {
		return // stale
	}
	if m.awaitsReason(t, to, u) {
		return
	}
	switch {
	case to == taskUnreachable:
		m.applyToAgent(t.rec.Agent, connection.TaskUnreachable)
		t.endReportedAt = 0 // its agent sends the details once it is back
	case u.Reason == reasonDraining:
		m.offers.dismiss(m.placer.DismissOn(t.rec.Host))
	}
	m.recordUpdate(t, u)
	m.recordVolumeUse(t, u)
	m.observeStart(t, to, u.Reason)
	switch {
	case !changes && to == taskStarting:
		m.recordStartDelay(t, u)
	case !changes:
		m.tasks.expireUnreachable(t) // it is still unreachable
	case to.Terminal():
		m.endByUpdate(t, to, u)
	default:
		m.transitionByUpdate(t, to, u)
	}
	m.tasks.maybeMarkReady(t)
	m.tasks.syncHealthSkip(t)
}

// recordUpdate stores everything in an update except the state. An update with no changes, like most reconciliation
// responses, costs no write.
func (m *master) recordUpdate(t *task, u *Update) {
	if len(u.UUID) > 0 {
		m.editTask(t).UpdateUuid = u.UUID
	}
	if u.Source == SourceExecutor && !t.rec.Started {
		m.editTask(t).Started = true
	}
	if r := u.Report; r != nil {
		rec := m.editTask(t)
		if r.Processes != nil {
			m.recordProcesses(t, r)
		}
		m.recordStartup(t, r)
		if r.Copying != nil {
			m.recordCopying(t, u)
		}
		recordExecutor(rec, r.Executor)
		rec.TrustDigest = r.TrustDigest
		rec.AnswersPings = r.AnswersPings
		m.recordPong(t, r.Pong)
		if r.Exited {
			rec.Exited, rec.ExitCode = true, int32(r.ExitCode)
		}
		if r.Phase == api.PhaseEnd {
			rec.Outputs, rec.NoOutputs = uint32(max(r.Outputs, 0)), uint32(max(r.NoOutputs, 0))
		}
		m.recordOutcome(t, r)
		if r.Used != nil {
			rec.UsedMemory, rec.UsedCpu = toKiB(r.Used.Memory), uint64(max(r.Used.CPUSeconds, 0)*1000)
		}
		rec.PeakMemory = max(rec.PeakMemory, toKiB(r.PeakMemory))
		rec.SharedMemory = toKiB(r.SharedMemory)
		if r.Program != "" {
			m.placer.SetProgram(t.rec.Agent, validText(r.Program))
		}
		if r.Sandbox != "" {
			m.recordSandbox(t, validText(r.Sandbox))
		}
		if r.Expires != "" && u.Source == SourceExecutor {
			m.replaceExpiring(t, redactedText(r.Expires))
		}
	}
	m.recordChecks(t, u)
}

// recordExecutor stores the version that a task's executor has reported.
func recordExecutor(rec *record.Task, reported api.ExecutorVersion) {
	const maxVersionBytes = 100
	if reported.Protocol != 0 && rec.ExecutorVersion == nil {
		reported.Version = validText(reported.Version[:min(len(reported.Version), maxVersionBytes)])
		rec.SetExecutorRelease(reported)
	}
}

// recordStartDelay records why a task has not started yet, such as an unavailable secret store.
func (m *master) recordStartDelay(t *task, u *Update) {
	if u.Source == SourceExecutor && len(u.UUID) > 0 && u.Message != t.rec.Message {
		m.setTaskState(t, taskStarting, u.Message, u.Reason)
	}
}

// recordSandbox records the directory of a task. Paths are long, so tasks on the same agent
// share the common part.
func (m *master) recordSandbox(t *task, dir string) {
	root, own := t.rec.SplitSandbox(dir)
	rec := m.editTask(t)
	rec.SandboxRoot, rec.Sandbox = m.placer.InternSandboxRoot(rec.Agent, root), strings.Clone(own)
}

// replaceExpiring replaces an instance whose executor reports expiring credentials or a damaged cache. That takes the
// path of a restart by a user, within the disruption budget. Runs are not replaced, but show the reason.
func (m *master) replaceExpiring(t *task, reason string) {
	if t.run != nil && t.rec.State == taskRunning {
		m.editTask(t).Message = reason
	}
	if t.run != nil || t.rec.MustRestart || t.stopping() {
		return
	}
	m.markForRestart(t)
	m.emitTask(t, "task.restart_asked", reason, "")
	m.touch(t.job)
}

// recordProcesses records the states of a task's sidecars and hooks.
func (m *master) recordProcesses(t *task, r *api.Report) {
	names, all := t.class.spec.ProcessNames(), make([]api.Process, 0, len(r.Processes))
	for _, p := range r.Processes {
		if slices.Contains(names, p.Name) {
			p.Message, p.Check = redactedText(p.Message), redactedText(p.Check)
			all = append(all, p)
		}
	}
	text, err := json.Marshal(all)
	if err != nil {
		panic(err) // strings and numbers
	}
	before := t.processes()
	m.editTask(t).Processes = record.Optional(string(text))
	if t.run == nil && !t.stopping() && r.Phase == api.PhaseRun {
		m.noteFailingSidecars(t)
		m.countSidecarCrashes(t, before)
	}
}

// transitionByUpdate moves a task to a non-terminal state that Mesos reported.
func (m *master) transitionByUpdate(t *task, to record.TaskState, u *Update) {
	rec := m.editTask(t)
	if to == taskRunning && rec.RunningAt == 0 {
		rec.RunningAt = m.now
		m.placer.RememberCached(t)
		if t.run != nil {
			m.ready.Started = append(m.ready.Started, rec)
			m.runs.markStarted(t.run)
		}
	}
	isBack, wasUnconfirmed := rec.State == taskUnreachable, rec.IsUnconfirmedEndpoint()
	if to == taskUnreachable {
		m.tasks.noteUnreachable(t)
	}
	staysEndpoint := to == taskUnreachable && rec.Waits.GetUnconfirmedEndpoint()
	if to != taskRunning && !staysEndpoint {
		m.tasks.markUnready(t)
	}
	message := u.Message
	if cause := Causes[u.Reason]; to == taskKilling && cause.By == ByOperator && !t.stopping() {
		message = cause.Description // the executor cannot distinguish it from a kill by Perigee
	}
	if to == taskUnreachable && t.class.isStateful() {
		message = strings.TrimPrefix(message+"; it is not replaced, since its persistent volume is there", "; ")
	}
	m.setTaskState(t, to, message, u.Reason)
	if isBack {
		m.tasks.handleReturn(t, wasUnconfirmed)
	}
	if to == taskUnreachable {
		m.tasks.markUnready(t)
		if t.rec.RunningAt > 0 {
			m.stops.recordLoss(t)
		}
		m.tasks.expireUnreachable(t)
	}
	m.touch(t.job)
}

// strayKillInterval is the minimum time between two KILLs of a stray, in ms.
const strayKillInterval = 10_000

// handleStray handles an update for a task that is not live in our state, and kills the task if Mesos runs it. A KILL
// of an unknown task makes the master send another update, so none is sent in other cases, and KILLs are rate-limited.
func (m *master) handleStray(u *Update) {
	switch u.State {
	case MesosStaging, MesosStarting, MesosRunning, MesosKilling:
		m.addStray(u.Task)
		if t := m.taskByID[u.Task]; m.hasPerAgent && (t == nil || t.job.roster != nil) {
			m.placer.AddStray(u.Agent, u.Task)
		}
	default:
		delete(m.strays, u.Task)
		m.removeStray(u.Task)
		m.placer.RemoveStray(u.Agent, u.Task)
		return
	}
	if m.now < m.strays[u.Task] || m.sparesStrays() {
		return
	}
	if len(m.strays) >= 10_000 {
		clear(m.strays) // to limit the size; a forgotten stray just gets another KILL
	}
	m.strays[u.Task] = m.now + strayKillInterval
	m.tasks.killStray(Kill{Task: u.Task, Agent: u.Agent})
}

// endByUpdate ends a task in a state that determines whether it counts as a failure: FAILED does, LOST does not, and
// KILLED does only if a user requested the kill from Perigee.
func (m *master) endByUpdate(t *task, to record.TaskState, u *Update) {
	rec, held := t.rec, m.mayHaveHeld(t, u)
	cause := causeOf(u, rec, rec.Started || held)
	fault := faultOf(t, u, cause)
	unstarted := !rec.Started && !t.stopping()
	exited := unstarted && !held && executorExited(u)
	reused := unstarted && (t.Placement().ReusesExecutor() || u.ReusedExecutor != "")
	// A container can run out of memory between two runs, because some versions of Mesos shrink it then.
	destroyed := reused && u.Reason == reasonMemory && u.Source == SourceAgent
	firstLine, _, _ := strings.Cut(u.Message, "\n") // statistics follow
	firstLine = strings.TrimRight(firstLine, ": ")
	message := u.Message
	switch {
	case to == taskFinished && t.owesOutputs() && len(u.UUID) == 0: // awaitsReason has given up
		m.markOutputsUnconfirmed(t)
		m.editTask(t).Outcome = nil
		message = "its agent has not delivered the result of the upload"
	case to == taskFinished:
	case exited && t.usesCachedExecutor:
		m.placer.SetProgram(rec.Agent, "")
		to, message = taskLost, "could not start on "+rec.Host+": "+cmp.Or(firstLine, u.Reason)+
			"; the agent downloads the executor again, in case its copy is gone"
	case reused && (exited || destroyed),
		reused && u.State == MesosError && u.Source == SourceMaster: // for Mesos, a new executor needs resources
		to, message = taskLost, "it was to reuse the executor of an earlier run, but that executor had ended"
	case u.Reason == reasonResize && u.Source == SourceExecutor && !t.stopping():
		to, message = taskLost, "could not reuse the container of an earlier run: "+firstLine
		m.editTask(t).Started = false // the executor checks that first, so the next task continues the attempt
	case t.stopping() && u.State != MesosError && !t.hasFailedByItself(u):
		if to == taskFailed {
			to = taskKilled // it stopped as requested, though not gracefully
		}
	case u.State == MesosError: // the task itself is invalid, so another attempt would fail too
		message = "rejected by Mesos: " + cmp.Or(firstLine, u.Reason)
	case m.volumeFailure(t, u) != "": // no other agent could run it
		to, message = taskFailed, m.volumeFailure(t, u)
	case fault == faultMachine && u.reportsMachineFault():
		m.excuse(t)
		to, message = taskLost, "could not start on "+rec.Host+": "+firstLine
	case cause.blamesAgent(u.State):
		to, m.editTask(t).Infrastructure = taskLost, true
		message = strings.TrimSuffix(cause.Description+"; "+firstLine, "; ")
		if !rec.Started && t.class.spec.Image != "" && t.usesCachedExecutor {
			m.placer.SetProgram(rec.Agent, "") // the launch of a container fails if the copy or the cache is gone
		}
		if !rec.Started {
			message = "could not start on " + rec.Host + ": " + cmp.Or(firstLine, u.Reason)
		}
	case to == taskFailed && cause.By == ByCluster:
		to, message = taskLost, cause.Description
	case to == taskLost && cause.By == ByOperator:
		message = cause.Description
	case to == taskLost:
		message = strings.TrimSuffix("lost ("+u.State.String()+"): "+u.Message, ": ")
	case u.Reason == reasonMemory && u.Source == SourceExecutor:
		message = fmt.Sprintf("ran out of memory: %s; %s",
			memoryAdvice(t), strings.TrimPrefix(u.Message, "ran out of memory; "))
	case u.Reason == reasonMemory:
		message = fmt.Sprintf("ran out of memory: %s; Mesos says: %s", memoryAdvice(t), firstLine) + m.skippedCleanup(t)
	case u.Reason == reasonDisk:
		message = strings.TrimSuffix(cause.Description+"; "+firstLine, "; ") + diskAdvice(t) + copiesAdvice(t) +
			m.skippedCleanup(t)
	case to == taskKilled && rec.Docker && u.Source == SourceExecutor && u.Reason == "":
		message = "stopped by the Docker engine or the agent; " + strings.TrimPrefix(u.Message, "stopped: ")
	case cause.By == ByUnknown:
		message = "Mesos gave no reason"
	case cause.Description != "":
		message = strings.TrimSuffix(cause.Description+"; "+firstLine, "; ")
	}
	if to == taskLost && rec.RunningAt > 0 && !t.stopping() {
		m.recordDeath(t)
	}
	m.noteShutdown(t, u)
	if held || to == taskLost && (u.State == MesosGone || u.State == MesosGoneByOperator) {
		message += t.markUnreported()
	}
	if isHarmlessLoss := to == taskLost && !t.rec.Infrastructure; !isHarmlessLoss {
		m.editTask(t).Fault = fault
	}
	m.runs.noteChildEnd(t, u)
	m.tasks.end(t, to, message, u.Reason)
	if u.Report != nil && u.Report.Lingers {
		m.offers.handleLingering(t, u)
	}
}

// skippedCleanup returns a message suffix that lists the cleanup that the executor could not do because Mesos destroyed
// the container.
func (m *master) skippedCleanup(t *task) string {
	var skipped []string
	if len(t.class.spec.After) > 0 {
		skipped = append(skipped, "run its hooks")
	}
	if m.offers.uploadConfig(t) != nil {
		skipped = append(skipped, "upload its files")
	}
	if len(skipped) == 0 {
		return ""
	}
	return "; Mesos destroyed the container, so its executor could not " + strings.Join(skipped, " or ")
}

// reasonWait is how long to wait for the agent's own update about the end of a task, in
// ms.
const reasonWait = 60_000

// resultWait is the same for an update with values or the result of an upload, whose loss would change the result of a
// run. It exceeds the ten minutes after which an agent resends an update at the latest.
const resultWait = 11 * 60_000

// awaitsReason reports whether to ignore a terminal update that lacks the reason, the task's output values for its
// workflow, the result of its upload, or its earlier states. Mesos remembers such a task until the agent's own update
// is acknowledged, so that one should follow with the details. If it does not arrive in time, the next incomplete
// update ends the task.
func (m *master) awaitsReason(t *task, to record.TaskState, u *Update) bool {
	isUnexpected := (to == taskFailed || to == taskKilled) && !t.stopping()
	mayPrecedeStop := to == taskFailed && t.run != nil
	lacksReason := (isUnexpected || mayPrecedeStop) && Causes[u.Reason].By == ByUnknown
	lacksResult := to == taskFinished && t.run != nil && (t.run.rec.Parent != nil || t.owesOutputs())
	lacksStates := t.mayHaveCoalesced() && (to == taskFinished || u.State == MesosFailed)
	isIncomplete := lacksReason || lacksResult || lacksStates
	if len(u.UUID) > 0 || !isIncomplete {
		return false
	}
	if t.endReportedAt == 0 {
		t.endReportedAt = m.now
	}
	wait := int64(reasonWait)
	if lacksResult {
		wait = resultWait
	}
	return m.now < m.afterStall(m.countsFrom(t.endReportedAt)+wait)
}
