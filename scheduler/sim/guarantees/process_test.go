package guarantees

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/executor"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster/model"
)

const (
	startTime    = 2 * time.Second // until the first result of the readiness check
	stopTime     = time.Second
	slowStopTime = usualDeadline + 5*time.Minute

	successes = 2 // of each check, before a task is reported as healthy
)

var (
	exitReport  = must(json.Marshal(api.Report{Phase: api.PhaseEnd, Exited: true}))
	crashReport = must(json.Marshal(api.Report{Phase: api.PhaseEnd, Exited: true, ExitCode: 1}))
)

// process is an executor with its task.
type process struct {
	w         *world
	agent     *agent
	container string
	executor  *mesosapi.ExecutorInfo
	id        mesosapi.TaskID

	task        *task    // nil unless it belongs to the service
	attempt     *attempt // nil unless it belongs to the batch job
	version     version
	isMigration bool // it runs update.before
	isChecked   bool // its definition has the readiness check

	launchedAt time.Time
	sidecar    api.Process

	hasStarted bool
	isStuck    bool // unready until the phase is released
	outages    int  // brief readiness failures in progress
	isStopping bool
	lingers    bool // it uses its long grace period
	hasEnded   bool
}

func (p *process) isRunning() bool { return p != nil && !p.isStopping && !p.hasEnded }

func (p *process) passesCheck() bool {
	return p.isRunning() && p.hasStarted && !p.isStuck && p.outages == 0
}

func (w *world) launchContainer(e model.LaunchContainer) {
	p := &process{w: w, agent: w.agent(e.Agent), container: e.Container, executor: e.Executor}
	w.processes = append(w.processes, p)
	p.subscribe()
}

func (p *process) subscribe() {
	const pid = 100
	p.w.mesos.ContainerStarted(p.w.now, p.agent.host, p.container, pid)
	p.resubscribe()
}

func (p *process) resubscribe(unacknowledged ...executor.Call_Update) {
	p.w.mesos.ExecutorSubscribe(p.w.now, p.agent.host, &executor.Call{Type: executor.Call_SUBSCRIBE,
		ExecutorID: p.executor.ExecutorID, FrameworkID: *p.executor.FrameworkID,
		Subscribe: &executor.Call_Subscribe{UnacknowledgedUpdates: unacknowledged}})
}

func (p *process) handle(e *executor.Event) {
	switch e.Type {
	case executor.Event_LAUNCH:
		p.launch(&e.Launch.Task)
	case executor.Event_KILL, executor.Event_SHUTDOWN:
		p.stop()
	}
}

func (p *process) launch(info *mesosapi.TaskInfo) {
	p.id = info.TaskID
	if p.w.startTask != nil {
		p.w.startTask(p)
		return
	}
	if p.w.batch != nil && bytes.Contains(info.Data, []byte(batchCommand)) {
		p.w.batch.launch(p)
		return
	}
	p.version = versionIn(info.Data)
	p.isChecked = bytes.Contains(info.Data, []byte(readinessPath))
	p.task = p.w.task(p.id.Value)
	p.isMigration = p.task == nil && p.version != noVersion
	p.launchedAt = p.w.now
	if p.failOnFullDisk() {
		return
	}
	p.w.pullImage(p)
	if p.task != nil {
		p.isStuck = p.w.isStuck(p.task)
		p.w.observeProcess(p)
		p.startSidecar()
	}
	p.reportRunning(nil)
	if p.task != nil && p.version == p.w.slow {
		p.w.after(p.w.deadline*3/5, p.finishStart)
	} else {
		p.w.after(startTime, p.finishStart)
	}
}

func (p *process) finishStart() {
	w := p.w
	p.hasStarted = true
	switch {
	case p.isMigration:
		p.migrate()
	case p.task == nil, p.hasEnded:
	case w.has(crashes, p.task):
		p.crash()
	case w.has(exitsLate, p.task):
		p.outages++
		w.after(lateExitTime-startTime, func() { p.end(mesosapi.TASK_FINISHED, exitReport) })
	case w.has(killsAgent, p.task):
		w.powerOff(p.agent)
	}
	p.reportReadiness()
}

func (p *process) migrate() {
	if !p.w.phase.hasMigration || p.version != secondVersion { // only that of the phase succeeds
		p.crash()
	} else if p.w.isReleased {
		p.end(mesosapi.TASK_FINISHED, exitReport)
	}
}

func (p *process) reportReadiness() {
	if p.isRunning() && p.hasStarted && p.isChecked {
		p.reportRunning(new(p.passesCheck()))
	}
}

func (p *process) reportRunning(healthy *bool) {
	r := api.Report{Phase: api.PhaseRun, Processes: p.sidecarStates()}
	if healthy != nil && *healthy {
		r.Successes = successes
	} else if healthy != nil {
		r.ReadyFailures, r.ReadyCheck = 3, "503"
	}
	p.update(mesosapi.TASK_RUNNING, encode(r), healthy)
}

func encode(r api.Report) []byte { return must(json.Marshal(r)) }

func (p *process) stop() {
	if !p.isRunning() {
		return
	}
	if p.attempt != nil {
		p.attempt.stop()
		return
	}
	p.w.checkSignal(p)
	if p.isMigration && p.w.isOverdue(p.agent) {
		p.w.mayFail[p.version] = true
	}
	p.isStopping = true
	hasWork := p.task != nil && p.task.hasServed && !p.agent.isTaken && !p.task.State.Terminal()
	p.lingers = p.w.stopsSlowly && hasWork && !p.w.isQuiet
	if p.lingers {
		p.update(mesosapi.TASK_KILLING, nil, nil)
		p.w.after(slowStopTime, p.finishStop)
	} else {
		p.w.after(stopTime, p.finishStop)
	}
}

func (p *process) finishStop() { p.end(mesosapi.TASK_KILLED, exitReport) }

// finishStops lets the tasks end that use their grace period.
func (w *world) finishStops() {
	for _, p := range slices.Clone(w.processes) {
		if p.lingers {
			p.finishStop()
		}
	}
}

func (p *process) crash() { p.end(mesosapi.TASK_FAILED, crashReport) }

func (p *process) end(state mesosapi.TaskState, report []byte) {
	if !p.hasEnded {
		p.update(state, report, nil)
		p.destroy()
	}
}

func (p *process) destroy() {
	w := p.w
	p.hasEnded = true
	w.processes = slices.DeleteFunc(w.processes, func(other *process) bool { return other == p })
	p.agent.tell(func() { w.mesos.ContainerExited(w.now, p.agent.host, p.container, 0) })
}

func (p *process) update(state mesosapi.TaskState, report []byte, healthy *bool) {
	uuid := p.w.newUUID()
	status := mesosapi.TaskStatus{TaskID: p.id, State: &state, Source: mesosapi.SOURCE_EXECUTOR.Enum(), UUID: uuid[:],
		ExecutorID: &p.executor.ExecutorID, Timestamp: new(float64(p.w.now.UnixMilli()) / 1000), Healthy: healthy,
		Data: report}
	p.agent.tell(func() {
		resp := p.w.mesos.ExecutorCall(p.w.now, p.agent.host, &executor.Call{Type: executor.Call_UPDATE,
			ExecutorID: p.executor.ExecutorID, FrameworkID: *p.executor.FrameworkID,
			Update: &executor.Call_Update{Status: status}})
		if isRecovering := resp.Code == http.StatusServiceUnavailable; isRecovering {
			p.resubscribe(executor.Call_Update{Status: status})
		}
	})
}
