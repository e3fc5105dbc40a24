package devcluster

import (
	"container/heap"
	"slices"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/executor"

	"github.com/perigee-sched/perigee/devcluster/model"
)

// Simulation configures the tasks of a simulated agent. Each task is TASK_RUNNING immediately and TASK_FINISHED after
// Duration, or after the duration in its data, if that is a Go duration such as "250ms". KILL ends a task immediately
// with TASK_KILLED. Nothing is fetched, and no processes run. Containers report half of their memory as used.
//
// Simulated agents serve to measure schedulers through the real HTTP API.
type Simulation struct {
	Duration time.Duration // 0 means that tasks run until they are killed
	Starting bool          // send TASK_STARTING first
	// Report, if not nil, returns the data of an executor's status updates.
	Report func(agent, executor, container string) []byte
}

// simulator runs the executors of a simulated agent. The cluster's mutex guards it.
type simulator struct {
	agent     *agentProcess
	config    Simulation
	executors map[string]*simulatedExecutor // by container
	ends      taskEnds
	timer     *time.Timer
}

type simulatedExecutor struct {
	container string
	id        *mesos.ExecutorID
	framework *mesos.FrameworkID
	tasks     []*simulatedTask // the running ones
}

type simulatedTask struct {
	id       string
	executor *simulatedExecutor
}

// taskEnd is the time when a task finishes, if it is still running.
type taskEnd struct {
	at   time.Time
	task *simulatedTask
}

func (x *simulatedExecutor) call(typ executor.Call_Type) executor.Call {
	return executor.Call{Type: typ, ExecutorID: *x.id, FrameworkID: *x.framework}
}

type taskEnds []*taskEnd

func (h taskEnds) Len() int           { return len(h) }
func (h taskEnds) Less(i, j int) bool { return h[i].at.Before(h[j].at) }
func (h taskEnds) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *taskEnds) Push(x any)        { *h = append(*h, x.(*taskEnd)) }
func (h *taskEnds) Pop() any {
	old := *h
	x := old[len(old)-1]
	*h = old[:len(old)-1]
	return x
}

func newSimulator(a *agentProcess, config Simulation) *simulator {
	return &simulator{agent: a, config: config, executors: map[string]*simulatedExecutor{}}
}

// reset discards all executors, since a simulated agent has no checkpoints to recover them from.
func (s *simulator) reset() {
	clear(s.executors)
	s.ends = nil
}

// launch simulates an executor that subscribes immediately.
func (s *simulator) launch(l model.LaunchContainer) {
	x := &simulatedExecutor{container: l.Container, id: &l.Executor.ExecutorID, framework: l.Framework.ID}
	s.executors[l.Container] = x
	m, now := s.agent.c.model, time.Now()
	m.ContainerStarted(now, s.agent.name, l.Container, 1)
	call := x.call(executor.Call_SUBSCRIBE)
	call.Subscribe = &executor.Call_Subscribe{}
	m.ExecutorSubscribe(now, s.agent.name, &call)
}

func (s *simulator) handleEvent(e model.ExecutorEvent) {
	x := s.executors[e.Container]
	if x == nil {
		return
	}
	switch e.Event.Type {
	case executor.Event_LAUNCH:
		s.run(x, &e.Event.Launch.Task)
	case executor.Event_KILL:
		id := e.Event.Kill.TaskID.Value
		if i := slices.IndexFunc(x.tasks, func(t *simulatedTask) bool { return t.id == id }); i >= 0 {
			s.end(x.tasks[i], mesos.TASK_KILLED)
		}
	case executor.Event_SHUTDOWN:
		s.exit(x, 0)
	}
}

// maxDurationLength avoids copying and parsing data that is a whole task definition.
const maxDurationLength = 32

func (s *simulator) run(x *simulatedExecutor, info *mesos.TaskInfo) {
	t := &simulatedTask{id: info.TaskID.Value, executor: x}
	x.tasks = append(x.tasks, t)
	if s.config.Starting {
		s.update(x, t.id, mesos.TASK_STARTING)
	}
	s.update(x, t.id, mesos.TASK_RUNNING)
	duration := s.config.Duration
	if len(info.Data) <= maxDurationLength {
		if d, err := time.ParseDuration(string(info.Data)); err == nil {
			duration = d
		}
	}
	if duration > 0 {
		heap.Push(&s.ends, &taskEnd{time.Now().Add(duration), t})
		s.rearm()
	}
}

func (s *simulator) rearm() {
	if len(s.ends) == 0 {
		return
	}
	d := max(time.Until(s.ends[0].at), time.Millisecond) // batch tasks that end together
	if s.timer == nil {
		s.timer = time.AfterFunc(d, s.finishDue)
		return
	}
	s.timer.Reset(d)
}

// finishDue is called by the timer. It may run after Run has returned; then the agent is down.
func (s *simulator) finishDue() {
	c := s.agent.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if !s.agent.up {
		return
	}
	c.doLocked(func(now time.Time) {
		for len(s.ends) > 0 && !s.ends[0].at.After(now) {
			s.end(heap.Pop(&s.ends).(*taskEnd).task, mesos.TASK_FINISHED)
		}
	})
	s.rearm()
}

func (s *simulator) update(x *simulatedExecutor, task string, state mesos.TaskState) {
	uuid, now := newUUID(), time.Now()
	at := float64(now.UnixMicro()) / 1e6
	call := x.call(executor.Call_UPDATE)
	call.Update = &executor.Call_Update{Status: mesos.TaskStatus{TaskID: mesos.TaskID{Value: task}, State: state.Enum(),
		Source: mesos.SOURCE_EXECUTOR.Enum(), ExecutorID: x.id, UUID: uuid[:], Timestamp: &at}}
	if s.config.Report != nil {
		call.Update.Status.Data = s.config.Report(s.agent.name, x.id.Value, x.container)
	}
	s.agent.c.model.ExecutorCall(now, s.agent.name, &call)
}

// end ends a task unless it has ended already. An executor exits with its last task.
func (s *simulator) end(t *simulatedTask, state mesos.TaskState) {
	x := t.executor
	i := slices.Index(x.tasks, t)
	if i < 0 {
		return
	}
	x.tasks = slices.Delete(x.tasks, i, i+1)
	s.update(x, t.id, state)
	if len(x.tasks) == 0 {
		s.exit(x, 0)
	}
}

func (s *simulator) destroy(container string) {
	if x := s.executors[container]; x != nil {
		s.exit(x, 9)
		return
	}
	s.agent.c.model.ContainerExited(time.Now(), s.agent.name, container, -1)
}

func (s *simulator) exit(x *simulatedExecutor, status int) {
	x.tasks = nil
	delete(s.executors, x.container)
	s.agent.c.model.ContainerExited(time.Now(), s.agent.name, x.container, status)
}
