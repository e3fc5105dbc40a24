package sim

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Short names of the record's enumerations.
const (
	taskPending     = record.TaskState_TASK_STATE_PENDING
	taskLaunching   = record.TaskState_TASK_STATE_LAUNCHING
	taskStaging     = record.TaskState_TASK_STATE_STAGING
	taskStarting    = record.TaskState_TASK_STATE_STARTING
	taskRunning     = record.TaskState_TASK_STATE_RUNNING
	taskUnreachable = record.TaskState_TASK_STATE_UNREACHABLE
	taskFailed      = record.TaskState_TASK_STATE_FAILED
	taskLost        = record.TaskState_TASK_STATE_LOST

	runWaiting = record.RunState_RUN_STATE_WAITING
	runActive  = record.RunState_RUN_STATE_ACTIVE

	deployFailed    = record.DeployState_DEPLOY_STATE_FAILED
	deploySucceeded = record.DeployState_DEPLOY_STATE_SUCCEEDED
)

// taskChecks check that tasks are durable before they are visible, that ids are used once, and that each
// instance or run has one live task.
type taskChecks struct {
	started          map[string]bool            // tasks that an executor received
	accepted         map[string]bool            // ids of tasks in ACCEPTs that Mesos accepted
	updates          map[string]core.MesosState // received updates, by UUID
	killed           map[string]int             // KILLs by task
	replaceRequested map[string]bool            // tasks that a user wants to replace
	overlapped       map[string]bool            // see observeOverlaps
	hasBeenReady     map[slot]bool

	stops        map[taskStop]stopCause
	stoppedFirst map[slot]*record.Task // until the instance is ready again
	// instancesAfterStop has, by task, how many instances its job had after the step that stopped it.
	instancesAfterStop map[string]uint32
	hasRunOn           map[jobHost]bool
	pulled             map[agentImage]bool
	lastUpdate         map[string]string // by task: uuid of the last update from its executor or agent

	// Executors in start order. Some of them may have exited.
	executors map[string]*executorProcess // by task
	bySlot    map[slot][]*executorProcess
	byRun     map[runName][]*executorProcess

	changed  []*record.Task // tasks that this entry changes
	replaced []*record.Task // serving tasks that this entry stops
	ready    []*record.Task // tasks that become ready with this entry
}

func newTaskChecks() taskChecks {
	return taskChecks{started: map[string]bool{}, replaceRequested: map[string]bool{}, accepted: map[string]bool{},
		updates: map[string]core.MesosState{}, killed: map[string]int{}, lastUpdate: map[string]string{},
		executors: map[string]*executorProcess{}, bySlot: map[slot][]*executorProcess{},
		byRun: map[runName][]*executorProcess{}, hasRunOn: map[jobHost]bool{}, pulled: map[agentImage]bool{},
		overlapped: map[string]bool{}, hasBeenReady: map[slot]bool{},
		instancesAfterStop: map[string]uint32{},
		stops:              map[taskStop]stopCause{}, stoppedFirst: map[slot]*record.Task{}}
}

// resetEntry resets the lists of the current entry.
func (tc *taskChecks) resetEntry() {
	for _, list := range []*[]*record.Task{&tc.changed, &tc.replaced, &tc.ready} {
		*list = (*list)[:0]
	}
}

func (c *checks) taskWritten(before, after *record.Task) {
	c.observeVolumeWriter(after)
	c.coverTask(before, after)
	tc := &c.tasks
	tc.changed = append(tc.changed, after)
	if after.ReadyAt != 0 {
		tc.hasBeenReady[slotOf(after)] = true
	}
	if after.Replace {
		tc.replaceRequested[after.Id] = true
	}
	if before == nil {
		c.checkAttemptOrder(after)
		return
	}
	if before.State.Terminal() && before.State != after.State {
		c.fail("a task that is over stays so: task %s was %v and becomes %v", after.Id, before.State, after.State)
	}
	if x := tc.executors[after.Id]; after.State == taskFailed && after.Reason == "EXECUTOR_TERMINATED" &&
		x != nil && x.rebooted {
		c.fail("the restart of a machine is no task's failure: %s is %s", after.Id, describe(after))
	}
	c.checkUnreachable(before, after)
	if after.Ready && !before.Ready {
		tc.ready = append(tc.ready, after)
		delete(tc.stoppedFirst, slotOf(after))
	}
	if after.GetHeldAgent() != before.GetHeldAgent() {
		tc.stoppedFirst[slotOf(after)] = after
	}
	if before.Run == "" && before.Ready && before.StopAt == 0 && after.StopAt != 0 {
		tc.replaced = append(tc.replaced, after)
	}
}

// checkUnreportedCrashes checks that the crash of an executor that held its updates uses a retry, like any other. It
// reads events, because the record of a task that is launched again is deleted.
func (d *decision) checkUnreportedCrashes() {
	for _, e := range d.Events {
		x := d.c.tasks.executors[e.Task]
		if x == nil || !x.crashed {
			continue
		}
		before, _ := d.previous[record.TaskKey(e.Task)].(*record.Task)
		switch {
		case e.Type == "task.unreachable", before.GetState() == taskUnreachable:
			x.crashed = false // the cluster is to blame
		case e.Type == "task.failed":
			d.c.w.cover("executor dies before it reports")
		case e.Type == "task.lost" && e.Reason == "EXECUTOR_TERMINATED":
			d.c.fail("held updates give no free retry: the executor of %s crashed, and it is lost: %s",
				e.Task, e.Message)
		}
	}
}

// checkAttemptOrder checks that the attempts at an instance are numbered in order.
func (c *checks) checkAttemptOrder(t *record.Task) {
	if t.Run != "" || c.w.scale > 1 {
		return
	}
	for _, o := range c.w.journal.taskRecords {
		if o.Job == t.Job && o.Run == "" && o.Instance == t.Instance && o.Id < t.Id && o.Attempt >= t.Attempt {
			c.fail("what counts up never goes back: %s is attempt %d at instance %d of %s, and %s was attempt %d",
				t.Id, t.Attempt, t.Instance, t.Job, o.Id, o.Attempt)
		}
	}
}

// staysUnreachable reports whether a task's job never replaces it while its agent is unreachable.
func (c *checks) staysUnreachable(t *record.Task) bool {
	spec := c.specOf(c.w.journal.deploy(t.Job, t.Deploy))
	return spec.Unreachable != nil && spec.Unreachable.Never || spec.IsStateful()
}

// checkHealthyBeforeReady checks that an instance is ready only after its health check has succeeded.
func (c *checks) checkHealthyBeforeReady(t *record.Task) {
	d := c.w.journal.deploy(t.Job, t.Deploy)
	if d == nil || c.specOf(d).Health == nil || c.w.journal.job(t.Job).GetSkipHealth() || c.userChanged[t.Job] {
		return
	}
	x := c.tasks.executors[t.Id]
	if x == nil || !x.wasHealthy {
		c.fail("ready is what proved its health: %s is ready, and its executor never reported that it is healthy", t.Id)
	}
}

// checkDurableBeforeCall checks that a call follows from durable state.
func (c *checks) checkDurableBeforeCall(s *schedulerProcess, call core.Call) {
	if forced, ok := call.(core.ForceKill); ok {
		call = core.Kill{Task: forced.Task, Agent: forced.Agent}
	}
	switch call := call.(type) {
	case core.Accept:
		for _, l := range call.Launches {
			// A task that was stopped during its launch is launched too: KILL follows.
			if t := c.w.journal.task(l.Task); t == nil || t.State != taskLaunching {
				c.fail("durable before visible: task %s is launched, and the journal has it as %s", l.Task, describe(t))
			} else {
				c.checkAddressIsFree(t)
			}
		}
	case core.Acknowledge:
		if c.w.journal.decoded[record.DeferredKey(call.Task)] != nil {
			return // its job is quarantined, and the update is stored for later
		}
		// A live task must have the update. Any other task has ended, or is not ours.
		t := c.w.journal.task(call.Task)
		if t != nil && t.State == taskPending {
			c.fail("durable before visible: an update of %s is acknowledged, and the journal has it as pending",
				call.Task)
		}
		c.checkAcknowledge(t, call)
	case core.Kill:
		t := c.w.journal.task(call.Task)
		switch {
		case t == nil || t.State.Terminal():
		case t.StopAt == 0:
			c.fail("durable before visible: task %s is killed, and the journal has it as %s and wanted",
				call.Task, describe(t))
		case t.FirstKillAt() > s.coreAt:
			c.fail("a KILL waits for the drain: task %s is killed %d ms too early", call.Task, t.FirstKillAt()-s.coreAt)
		}
		c.checkRemovedBeforeKill(call.Task)
	}
}

// describe returns the state of a task for messages.
func describe(t *record.Task) string {
	if t == nil {
		return "unknown"
	}
	return fmt.Sprintf("%v (%s)", t.State, t.Message)
}

// checkAcknowledge checks that the journal reflects an acknowledged update, since Mesos will not resend it.
func (c *checks) checkAcknowledge(t *record.Task, call core.Acknowledge) {
	if t == nil || t.State.Terminal() {
		return
	}
	reported := c.tasks.updates[string(call.UUID)]
	missed := false
	switch reported {
	case core.MesosFinished, core.MesosFailed, core.MesosKilled, core.MesosError, core.MesosLost, core.MesosDropped,
		core.MesosGone, core.MesosGoneByOperator:
		missed = true
	case core.MesosStarting, core.MesosRunning:
		missed = t.State == taskLaunching || t.State == taskStaging ||
			reported == core.MesosRunning && t.State == taskStarting
	case core.MesosStaging, core.MesosKilling, core.MesosUnreachable, core.MesosUnknown: // a later state may follow
	}
	if missed {
		c.fail("durable before visible: that %s is %v is acknowledged, and the journal has it as %v",
			call.Task, reported, t.State)
	}
}

// checkTaskCall checks the task IDs and the agent of an ACCEPT that Mesos accepted, and records coverage for a KILL.
func (c *checks) checkTaskCall(s *schedulerProcess, call core.Call) {
	tc := &c.tasks
	switch call := call.(type) {
	case core.Accept:
		for _, l := range call.Launches {
			if tc.accepted[l.Task] {
				c.fail("an id is used once: task %s was launched before", l.Task)
			}
			tc.accepted[l.Task] = true
			if t := c.w.journal.task(l.Task); t.Agent != call.Agent {
				c.fail("durable before visible: task %s is launched on agent %s, and the journal has it on %s",
					l.Task, call.Agent, t.Agent)
			}
		}
	case core.Kill:
		c.coverKill(s, call)
	}
}

// checkTaskStarted checks that a task id is never reused, and that only one task of an instance or run is running.
func (c *checks) checkTaskStarted(x *executorProcess) {
	tc, id := &c.tasks, x.task.TaskID.Value
	if tc.started[id] {
		c.fail("an id is used once: task %s was launched twice", id)
	}
	tc.started[id] = true
	tc.executors[id] = x
	c.checkWriter(x)
	c.checkLaunchedSize(x)
	c.checkAllocation(x)
	var others []*executorProcess
	desc := "run " + x.def.Run
	if x.def.Run == "" {
		desc = fmt.Sprint("instance ", x.def.Instance)
		key := slot{x.def.Job, x.def.Instance}
		others = tc.bySlot[key]
		tc.bySlot[key] = append(runningExecutors(others), x)
	} else {
		key := runName{x.def.Job, x.def.Run}
		others = tc.byRun[key]
		tc.byRun[key] = append(runningExecutors(others), x)
	}
	if c.w.journal.task(id) == nil {
		return // removed in the meantime: it will be killed as a stray
	}
	for _, o := range runningExecutors(others) {
		if o.def.Run != "" || o.def.Deploy == x.def.Deploy {
			c.checkDuplicate(o, x, desc)
		}
	}
}

// runningExecutors returns the executors whose task has not ended.
func runningExecutors(list []*executorProcess) []*executorProcess {
	var out []*executorProcess
	for _, x := range list {
		if !x.dead && !x.taskEnded {
			out = append(out, x)
		}
	}
	return out
}

// checkDuplicate checks two running tasks of one instance or run. That is allowed only if the older one was given up as
// unreachable, or lost with its agent's state, or may overlap.
func (c *checks) checkDuplicate(older, newer *executorProcess, desc string) {
	t := c.w.journal.task(older.task.TaskID.Value)
	switch {
	case t == nil:
		c.checkNoStrayDuplicate(older, newer, desc)
	case t.State.Terminal() && t.Reason == "AGENT_DRAINING":
		c.fail("a drained task ends before it starts elsewhere: %s of %s still runs as %s when %s starts",
			desc, newer.def.Job, older.task.TaskID.Value, newer.task.TaskID.Value)
	case t.State == taskLost, t.IsPresumedLost(), c.mayOverlap(t):
	case !t.State.Terminal():
		c.fail("at most one live task: %s of %s runs as %s and as %s",
			desc, newer.def.Job, older.task.TaskID.Value, newer.task.TaskID.Value)
	case older.ending:
		// The agent has already reported its end.
	default:
		c.fail("at most one live task: %s of %s still runs as %s, which the journal has as %v, when %s starts",
			desc, newer.def.Job, older.task.TaskID.Value, t.State, newer.task.TaskID.Value)
	}
}

// checkLiveTasks checks that there is at most one live task per run, and per instance, unless a deploy starts
// the new task before it stops the old one.
func (c *checks) checkLiveTasks() {
	live := c.w.journal.live
	for _, t := range c.tasks.changed {
		if t.Run != "" {
			if list := live.runs[runName{t.Job, t.Run}]; len(list) > 1 {
				c.fail("at most one live task: run %s of %s has %s and %s", t.Run, t.Job, list[0].Id, list[1].Id)
			}
			continue
		}
		if list := live.slots[slotOf(t)]; len(list) > 1 {
			c.checkReplacement(list)
		}
	}
}
