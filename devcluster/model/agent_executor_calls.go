package model

import (
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/executor"
)

// ExecutorSubscribe handles an executor's SUBSCRIBE call. If the response's code is 200, its stream is open.
func (m *Model) ExecutorSubscribe(now time.Time, agent string, c *executor.Call) (resp Response) {
	m.step(now, func() {
		a, f, e, rejected := m.executorOf(agent, c)
		if rejected != nil {
			resp = *rejected
			return
		}
		resp = Response{Code: 200, Stream: m.newStream()}
		a.subscribe(f, e, c.Subscribe, resp.Stream)
	})
	return resp
}

// ExecutorCall handles all other calls of executors.
func (m *Model) ExecutorCall(now time.Time, agent string, c *executor.Call) (resp Response) {
	m.step(now, func() {
		a, f, e, rejected := m.executorOf(agent, c)
		switch {
		case rejected != nil:
			resp = *rejected
			return
		case e.state == executorRegistering:
			resp = reject(403, "Executor is not subscribed")
			return
		}
		resp = accepted()
		switch c.Type {
		case executor.Call_UPDATE:
			a.executorUpdate(f, c)
		case executor.Call_MESSAGE:
			a.executorMessage(e, c.Message.Data)
		}
	})
	return resp
}

// executorOf finds the executor that makes a call. The last result is the error response, if any.
func (m *Model) executorOf(name string, c *executor.Call) (*agent, *agentFramework, *agentExecutor, *Response) {
	a := m.agentOf(name)
	fail := func(resp Response) (*agent, *agentFramework, *agentExecutor, *Response) { return nil, nil, nil, &resp }
	if a == nil {
		return fail(reject(503, "Agent is down"))
	}
	if err := ValidateExecutor(c); err != nil {
		return fail(badRequest("Failed to validate Executor::Call: %v", err))
	}
	switch {
	case c.Type == executor.Call_HEARTBEAT:
		return fail(accepted())
	case a.state == recovering && c.Type != executor.Call_SUBSCRIBE:
		return fail(reject(503, "Agent has not finished recovery"))
	}
	f := a.frameworks.get(c.FrameworkID.Value)
	if f == nil {
		return fail(badRequest("Framework cannot be found"))
	}
	e := f.executors.get(c.ExecutorID.Value)
	if e == nil {
		return fail(badRequest("Executor cannot be found"))
	}
	return a, f, e, nil
}

// subscribe gives an executor a new stream and closes any earlier one. Its unacknowledged updates are
// handled as if it sent them now. Launched tasks that it does not report never reached it.
func (a *agent) subscribe(f *agentFramework, e *agentExecutor, c *executor.Call_Subscribe, stream StreamID) {
	if f.terminating || e.state == executorTerminating || e.state == executorTerminated {
		a.m.emit(ExecutorEvent{Agent: a.spec.Name, Container: e.container, Stream: stream,
			Event: &executor.Event{Type: executor.Event_SHUTDOWN}})
		a.m.emit(CloseStream{stream})
		return
	}
	if e.stream != 0 {
		a.m.emit(CloseStream{e.stream})
		delete(a.streams, e.stream)
	}
	a.m.stop(e.timeout)
	e.state, e.stream, e.timeout = executorRunning, stream, nil
	a.streams[stream] = e
	a.dropUndelivered(f, e, c)
	if !e.everSentTask() && e.queued.len() == 0 {
		a.shutdown(e)
		return
	}
	a.send(e, &executor.Event{Type: executor.Event_SUBSCRIBED, Subscribed: &executor.Event_Subscribed{
		ExecutorInfo: *e.info, FrameworkInfo: *f.info, AgentInfo: *a.info,
		ContainerID: &mesos.ContainerID{Value: e.container}}})
	for i := range c.UnacknowledgedUpdates {
		a.executorStatus(f, c.UnacknowledgedUpdates[i].Status)
	}
	if e.queued.len() > 0 {
		a.deliver(e, e.queued.values()...)
	}
}

// dropUndelivered drops the staging tasks that a resubscribing executor does not report.
func (a *agent) dropUndelivered(f *agentFramework, e *agentExecutor, c *executor.Call_Subscribe) {
	reported := map[string]bool{}
	for i := range c.UnacknowledgedTasks {
		reported[c.UnacknowledgedTasks[i].TaskID.Value] = true
	}
	for _, t := range e.launched.values() {
		if t.state == mesos.TASK_STAGING && !reported[t.id] {
			s := a.m.status(statusFields{task: t.id, agent: a.id,
				state:  orLost(f.partitionAware, mesos.TASK_DROPPED),
				source: mesos.SOURCE_AGENT, reason: mesos.REASON_AGENT_RESTARTED,
				message: "Task launched during agent restart", executor: &e.info.ExecutorID})
			a.statusUpdate(f, a.withUUID(s), false)
		}
	}
}

func (a *agent) executorMessage(e *agentExecutor, data []byte) {
	if a.state != running || e.framework.terminating {
		return
	}
	fid, id := e.framework.id(), e.info.ExecutorID.Value
	a.sendToMaster(func(ma *master) { ma.executorMessage(a.id, fid, id, data) })
}

// streamClosed handles an executor that closed its stream. The executor keeps its state until its
// process exits.
func (a *agent) streamClosed(stream StreamID) bool {
	e := a.streams[stream]
	if e == nil {
		return false
	}
	delete(a.streams, stream)
	if e.stream == stream {
		e.stream = 0
	}
	return true
}
