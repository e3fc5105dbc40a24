package sim

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/executor"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster/model"
)

// executorProcess simulates perigee-executor, which runs one task after the other.
type executorProcess struct {
	a         *agent
	container string
	framework mesosapi.FrameworkID
	id        mesosapi.ExecutorID
	pid       int
	dead      bool
	stream    model.StreamID
	session   int

	task          *mesosapi.TaskInfo
	def           api.Definition
	running       bool // its main process is running
	ending        bool
	acked         bool // its first update was acknowledged, so the task need not be listed any more
	wasHealthy    bool // it has reported that it is healthy
	updates       []executor.Call_Update
	taskEnded     bool
	foundFullDisk bool
	lingers       bool // its task has ended, and another one may follow

	isHealthy, isReady bool  // the results of its checks
	skipUntil          int64 // of the last api.HealthSkip
	skipEnd            time.Time
	lastHealthy        *bool // of its last update

	held []time.Time // when the task was starting, and then running, while those updates are held

	crashed  bool   // it was killed while it held the updates of a task, and its agent saw that
	rebooted bool   // its machine restarted while the task ran
	used     int    // MiB that the task used until it ended, 0 if that is not simulated
	status   int    // exit status
	values   string // output values for downstream workflow tasks
}

// memory returns how many MiB the task has.
func (x *executorProcess) memory() (sum int) {
	for _, r := range x.task.Resources {
		if r.Name == "mem" {
			sum += int(r.GetScalar().GetValue())
		}
	}
	return sum
}

// after calls do unless the executor has died by then.
func (x *executorProcess) after(ms int, do func()) {
	x.a.w.timers.add(x.a.w.now.Add(time.Duration(ms)*time.Millisecond), func() {
		if !x.dead {
			do()
		}
	})
}

func (x *executorProcess) die(status int) {
	if x.dead {
		return
	}
	x.dead, x.running = true, false
	delete(x.a.executors, x.container)
	if x.a.up {
		x.a.w.model.ContainerExited(x.a.w.now, x.a.name, x.container, status)
	} else {
		x.a.exitStatus[x.container] = status
	}
}

func (x *executorProcess) crash() {
	w := x.a.w
	w.trace("executor %s on %s is killed", x.id.Value, x.a.name)
	w.cover("executor dies")
	x.crashed = x.held != nil && x.a.up
	x.die(9)
}

func (x *executorProcess) subscribe() {
	w := x.a.w
	if x.stream != 0 || !x.a.up {
		return
	}
	sub := &executor.Call_Subscribe{UnacknowledgedUpdates: slices.Clone(x.updates)}
	if x.task != nil && !x.acked {
		sub.UnacknowledgedTasks = []mesosapi.TaskInfo{*x.task}
	}
	resp := w.model.ExecutorSubscribe(w.now, x.a.name, &executor.Call{Type: executor.Call_SUBSCRIBE,
		ExecutorID: x.id, FrameworkID: x.framework, Subscribe: sub})
	if resp.Code == 200 {
		x.stream = resp.Stream
		x.session++
		return
	}
	x.after(500, x.subscribe)
}

func (x *executorProcess) handle(e *executor.Event) {
	switch e.Type {
	case executor.Event_LAUNCH:
		if x.task == nil {
			x.startTask(e.Launch.Task)
		} else if e.Launch.Task.TaskID != x.task.TaskID {
			x.reuse().startTask(e.Launch.Task)
		}
	case executor.Event_ACKNOWLEDGED:
		x.acked = x.acked || x.task != nil && e.Acknowledged.TaskID == x.task.TaskID
		x.updates = slices.DeleteFunc(x.updates, func(u executor.Call_Update) bool {
			return string(u.Status.UUID) == string(e.Acknowledged.UUID)
		})
		if x.taskEnded && !x.lingers && len(x.updates) == 0 {
			x.after(1, func() { x.die(0) })
		}
	case executor.Event_MESSAGE:
		x.handleMessage(e.Message.Data)
	case executor.Event_KILL:
		x.kill()
	case executor.Event_SHUTDOWN:
		x.kill()
		x.after(5000, func() { x.die(0) })
	}
}

// reuse returns the same process for another task, without the state of the last one.
func (x *executorProcess) reuse() *executorProcess {
	if !x.lingers {
		panic(violation(
			fmt.Sprintf("a task is launched with an executor that waits for one: another came to that of %s",
				x.task.TaskID.Value)))
	}
	x.a.w.cover("executor runs another task")
	y := &executorProcess{
		a:         x.a,
		container: x.container,
		framework: x.framework,
		id:        x.id,
		pid:       x.pid,
		stream:    x.stream,
		session:   x.session,
		updates:   x.updates,
	}
	x.dead, x.a.executors[x.container] = true, y
	y.after(200, func() {
		for i := range y.updates {
			y.send(i)
		}
	})
	return y
}

// behaviour is the script of a simulated task, encoded as JSON in its command.
type behaviour struct {
	For            int  `json:"for,omitempty"`   // ms until it exits; 0 is never
	Exit           int  `json:"exit,omitempty"`  // status
	TurnsUnhealthy bool `json:"sick,omitempty"`  // becomes permanently unhealthy after a while
	NeverHealthy   bool `json:"mute,omitempty"`  // is never healthy
	Flaps          bool `json:"flaps,omitempty"` // alternates between healthy and unhealthy
	Uses           int  `json:"uses,omitempty"`  // MiB of memory; it is killed if it has less

	Writes []string `json:"writes,omitempty"` // file names that it outputs to downstream workflow tasks
	Skip   string   `json:"skip,omitempty"`   // task of its workflow that it decides to skip
}

// isStable reports whether a task with this behaviour serves indefinitely.
func (b behaviour) isStable() bool { return reflect.ValueOf(b).IsZero() }

func (x *executorProcess) startTask(t mesosapi.TaskInfo) {
	w := x.a.w
	x.task = &t
	if err := json.Unmarshal(t.Data, &x.def); err != nil {
		panic(violation(fmt.Sprintf("definition of %s: %v", t.TaskID.Value, err)))
	}
	x.setHealthSkip(x.def.SkipHealth)
	w.checks.checkTaskStarted(x)
	x.reportStarting()
	x.after(w.rng.IntN(3000), func() {
		if x.ending {
			return
		}
		var b behaviour
		if isOneOff(x.def.Job) {
			b = x.oneOffBehaviour()
		} else if err := json.Unmarshal([]byte(x.def.Spec.Command), &b); err != nil {
			panic(err)
		}
		if x.a.isBroken() && x.a.hasFullDisk {
			x.failOnFullDisk()
			return
		}
		if x.a.isBroken() {
			b = behaviour{For: 1, Exit: 1}
		}
		x.running = true
		if x.held != nil && w.killsHolder && !w.calm {
			w.killsHolder = false
			x.crash()
			return
		}
		if x.held != nil && x.def.CoalesceRunning {
			x.held = append(x.held, w.now)
		} else {
			x.update(mesosapi.TASK_RUNNING, "", nil)
		}
		if x.def.Spec.Health != nil {
			x.runHealthChecks(b)
		}
		if x.def.Spec.Ready.HasCheck() {
			x.after(w.rng.IntN(2000), x.checkReadiness)
		}
		if b.For > 0 {
			x.after(b.For, func() {
				x.used = min(b.Uses, x.memory())
				if b.Uses > x.used {
					b.Exit = 137
				}
				x.writeValues(b)
				x.exit(b.Exit)
			})
		}
	})
}

// reportStarting sends or holds the first update. Simulated tasks take seconds where real ones take milliseconds, so
// updates are held longer, too.
func (x *executorProcess) reportStarting() {
	if x.def.Coalesce == 0 {
		x.update(mesosapi.TASK_STARTING, "fetching", nil)
		return
	}
	x.held = []time.Time{x.a.w.now}
	x.after(40*int(x.def.Coalesce.Millis()), func() {
		if x.held != nil {
			x.update(mesosapi.TASK_RUNNING, "", nil)
		}
	})
}

// takeHeld returns the report of the held updates, nil if there are none.
func (x *executorProcess) takeHeld() *api.Coalesced {
	held, now := x.held, x.a.w.now
	x.held = nil
	if held == nil {
		return nil
	}
	c := &api.Coalesced{Starting: now.Sub(held[0]).Milliseconds()}
	if len(held) > 1 {
		c.Running = new(now.Sub(held[1]).Milliseconds())
	}
	return c
}

// runHealthChecks simulates the health checks of a behaviour.
func (x *executorProcess) runHealthChecks(b behaviour) {
	w := x.a.w
	if b.NeverHealthy {
		x.after(int(x.def.Spec.Health.Startup.Millis()), x.failUnhealthy) // no success within its startup time
		return
	}
	x.after(w.rng.IntN(2000), func() { x.reportHealth(true) })
	if b.TurnsUnhealthy {
		x.after(20_000+w.rng.IntN(100_000), func() {
			x.reportHealth(false)
			x.after(2000, x.failUnhealthy)
		})
	}
	if b.Flaps {
		x.after(5_000+w.rng.IntN(30_000), func() { x.flap(false) })
	}
}

// flap changes a task's health now and then, but never for so long that the task ends.
func (x *executorProcess) flap(healthy bool) {
	if x.a.w.calm && healthy {
		x.reportHealth(true)
		return
	}
	x.reportHealth(healthy)
	x.after(3_000+x.a.w.rng.IntN(20_000), func() { x.flap(!healthy) })
}

func (x *executorProcess) reportHealth(healthy bool) {
	if x.running && !x.ending {
		x.wasHealthy, x.isHealthy = x.wasHealthy || healthy, healthy
		x.update(mesosapi.TASK_RUNNING, "checked", &healthy)
	}
}

func (x *executorProcess) exit(status int) {
	if !x.running || x.ending {
		return
	}
	x.ending, x.running, x.taskEnded, x.status = true, false, true, status
	if wait := x.def.Linger.Millis(); wait > 0 {
		x.lingers = true
		x.after(int(wait), func() { x.die(0) })
	}
	state := mesosapi.TASK_FINISHED
	if status != 0 {
		state = mesosapi.TASK_FAILED
	}
	x.update(state, fmt.Sprintf("exited with status %d", status), nil)
}

func (x *executorProcess) kill() {
	if x.ending {
		return
	}
	x.ending = true
	if x.task == nil {
		return
	}
	x.update(mesosapi.TASK_KILLING, "", nil)
	x.after(x.a.w.rng.IntN(3000), func() {
		x.running, x.taskEnded = false, true
		x.update(mesosapi.TASK_KILLED, "", nil)
	})
}

func (x *executorProcess) update(state mesosapi.TaskState, message string, healthy *bool) {
	w := x.a.w
	var uuid [16]byte
	binary.LittleEndian.PutUint64(uuid[:8], w.rng.Uint64())
	binary.LittleEndian.PutUint64(uuid[8:], w.rng.Uint64())
	uuid[6], uuid[8] = uuid[6]&0x0f|0x40, uuid[8]&0x3f|0x80
	source, timestamp := mesosapi.SOURCE_EXECUTOR, float64(w.now.UnixMilli())/1000
	report := api.Report{Phase: api.PhaseRun, Sandbox: "/sandbox/" + x.container, Lingers: x.lingers}
	report.MachineFault = x.foundFullDisk
	report.Coalesced = x.takeHeld()
	report.SkipHealthUntil = x.skipUntil
	x.lastHealthy = healthy
	if x.taskEnded {
		report.Values = x.values
	}
	if x.used > 0 {
		report.Used = &api.Consumption{Memory: api.Bytes(x.used) * api.MiB}
		report.Exited, report.ExitCode = true, x.status
	}
	if healthy != nil && *healthy {
		report.Successes = max(x.def.Spec.Ready.Successes, 1)
	}
	if healthy != nil && x.def.Spec.Ready.HasCheck() {
		healthy = new(x.addReadiness(&report))
	}
	if state == mesosapi.TASK_KILLING {
		report.Phase = api.PhaseStop
	}
	data, err := json.Marshal(report)
	if err != nil {
		panic(err)
	}
	status := mesosapi.TaskStatus{TaskID: x.task.TaskID, State: &state, Source: &source, UUID: uuid[:],
		ExecutorID: &x.id, Timestamp: &timestamp, Healthy: healthy, Data: data}
	if message != "" {
		status.Message = &message
	}
	x.updates = append(x.updates, executor.Call_Update{Status: status})
	x.send(len(x.updates) - 1)
}

// send sends an update to the agent. If the agent is down, the next SUBSCRIBE includes the update.
func (x *executorProcess) send(i int) {
	w := x.a.w
	if x.stream == 0 || !x.a.up || i >= len(x.updates) {
		return
	}
	u := x.updates[i]
	resp := w.model.ExecutorCall(w.now, x.a.name, &executor.Call{Type: executor.Call_UPDATE,
		ExecutorID: x.id, FrameworkID: x.framework, Update: &u})
	if resp.Code == 503 {
		x.after(200, func() {
			for i := range x.updates {
				x.send(i)
			}
		})
	}
}
