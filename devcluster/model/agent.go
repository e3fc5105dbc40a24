package model

import (
	"fmt"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

type agentState int

const (
	recovering   agentState = iota // waits for executors of the previous process
	unregistered                   // not registered with the master
	running                        // registered
	shuttingDown                   // shutting down, waits for its executors
)

// agent is one run of an agent's process.
type agent struct {
	m           *Model
	host        *host
	spec        AgentSpec // for this run
	id          string    // "" until the master assigns one
	info        *mesos.AgentInfo
	network     []mesos.NetworkInfo // of containers without their own
	state       agentState
	frameworks  *ordered[string, *agentFramework]
	updates     *ordered[taskKey, *updateStream]
	streams     map[StreamID]*agentExecutor
	containers  map[string]*agentExecutor
	exitReason  string             // why it shuts down
	drainConfig *mesos.DrainConfig // set while it drains
	drainStart  time.Time
	seq         int // orders stored records

	reserved        bag  // dynamic reservations and volumes; never modified
	losesOperations bool // see LoseOperations
}

// agentFramework is the agent's state of a framework that has executors on it.
type agentFramework struct {
	info           *mesos.FrameworkInfo
	partitionAware bool
	terminating    bool
	executors      *ordered[string, *agentExecutor]
	tasks          map[string]*agentExecutor // by task id
}

func (f *agentFramework) id() string { return f.info.ID.Value }

func (m *Model) agentOf(name string) *agent {
	if h := m.hosts.get(name); h != nil {
		return h.agent
	}
	return nil
}

// isAlive reports whether this process still runs. Timers may fire after its death.
func (a *agent) isAlive() bool { return a.host.agent == a }

// after sets a timer that fires only if this process still runs.
func (a *agent) after(d time.Duration, fire func()) *timer {
	return a.m.after(d, func() {
		if a.isAlive() {
			fire()
		}
	})
}

// StopAgent kills an agent's process with SIGKILL. Its executors keep running, its streams break, and the master
// immediately notices the closed connection.
func (m *Model) StopAgent(now time.Time, name string) {
	m.step(now, func() {
		if a := m.agentOf(name); a != nil {
			a.stop()
		}
	})
}

func (a *agent) stop() {
	a.host.agent = nil
	for _, s := range a.updates.all() {
		a.m.stop(s.retry)
	}
	id := a.id
	a.m.post(func() {
		if a.m.master != nil && a.host.agent == nil {
			a.m.master.agentDisconnected(id)
		}
	})
}

// terminate shuts the agent down at the master's request. Its executors first get their grace period. No status updates
// are sent for their tasks.
func (a *agent) terminate(reason string) {
	if a.state == shuttingDown {
		return
	}
	a.state, a.exitReason = shuttingDown, reason
	a.pauseUpdates()
	for _, f := range a.frameworks.values() {
		a.shutdownFramework(f.id())
	}
	a.exitIfIdle()
}

// exitIfIdle exits the process once it is shutting down and has no frameworks left.
func (a *agent) exitIfIdle() {
	if a.state == shuttingDown && a.frameworks.len() == 0 && a.isAlive() {
		a.stop()
		a.m.emit(AgentExits{a.spec.Name, a.exitReason})
	}
}

// sendToMaster sends a message to the master. The message is lost if no master is running when it arrives.
// The master ignores agents that are not registered.
func (a *agent) sendToMaster(message func(*master)) {
	a.m.post(func() {
		if a.m.master != nil && a.isAlive() {
			message(a.m.master)
		}
	})
}

// masterDetected registers the agent with the new master.
func (a *agent) masterDetected() {
	if a.state == recovering || a.state == shuttingDown {
		return
	}
	a.state = unregistered
	a.m.post(func() {
		if a.m.master == nil || !a.isAlive() || a.state != unregistered {
			return
		}
		a.losesOperations = false
		if r := a.registration(); a.id == "" {
			a.m.master.register(r)
		} else {
			a.m.master.reregister(r)
		}
	})
}

func (a *agent) masterLost() {
	if a.state == running {
		a.state = unregistered
		a.pauseUpdates()
	}
}

func (a *agent) registration() registration {
	r := registration{host: a.host, info: a.info, reserved: a.reserved}
	for _, f := range a.frameworks.all() {
		r.frameworks = append(r.frameworks, f.info)
		for _, e := range f.executors.all() {
			for _, t := range e.launched.all() {
				r.tasks = append(r.tasks, *t)
			}
			for _, t := range e.terminated.all() {
				r.tasks = append(r.tasks, *t)
			}
			for _, t := range e.queued.all() {
				r.tasks = append(r.tasks, *t.staging())
			}
			if !e.command && e.state != executorTerminated {
				r.executors = append(r.executors, e.info)
			}
		}
	}
	return r
}

// handleRegistered handles the master's reply to a new agent.
func (a *agent) handleRegistered(id string) {
	if a.id != "" || a.state == shuttingDown {
		return
	}
	a.id = id
	info := *a.info
	info.ID = &mesos.AgentID{Value: id}
	a.info = &info
	a.storeAgent()
	a.state = running
	a.resumeUpdates()
}

// handleReregistered handles the master's reply to an agent that already had an id. unknown lists tasks that
// the master launched but the agent did not report.
func (a *agent) handleReregistered(unknown []lostTask) {
	if a.state == recovering || a.state == shuttingDown {
		return
	}
	a.state = running
	a.resumeUpdates()
	for _, t := range unknown {
		if f := a.frameworks.get(t.framework); f != nil && f.tasks[t.id] != nil {
			continue
		}
		s := a.m.status(statusFields{task: t.id, agent: a.id, state: orLost(t.partitionAware, mesos.TASK_DROPPED),
			source: mesos.SOURCE_AGENT, reason: mesos.REASON_RECONCILIATION,
			message: "Reconciliation: task unknown to the agent"})
		a.enqueueUpdate(t.framework, a.withUUID(s))
	}
}

// updateFramework handles a scheduler that resubscribed or changed its FrameworkInfo. Like Mesos, it immediately
// resends all unacknowledged updates, because the scheduler that received them may be gone.
func (a *agent) updateFramework(info *mesos.FrameworkInfo) {
	f := a.frameworks.get(info.ID.Value)
	if a.state != running || f == nil || f.terminating {
		return
	}
	f.setInfo(info)
	a.storeFramework(f)
	a.resumeUpdates()
}

func (f *agentFramework) setInfo(info *mesos.FrameworkInfo) {
	f.info = info
	f.partitionAware = hasCapability(info, mesos.FrameworkInfo_Capability_PARTITION_AWARE)
}

func (a *agent) addFramework(info *mesos.FrameworkInfo) *agentFramework {
	f := &agentFramework{executors: newOrdered[string, *agentExecutor](), tasks: map[string]*agentExecutor{}}
	f.setInfo(info)
	a.frameworks.set(f.id(), f)
	a.storeFramework(f)
	return f
}

// removeIfIdle removes a framework without executors. Removing the last framework completes draining.
func (a *agent) removeIfIdle(f *agentFramework) {
	if f.executors.len() > 0 || a.frameworks.get(f.id()) != f {
		return
	}
	a.frameworks.delete(f.id())
	a.cleanupUpdates(f.id())
	a.deleteFrameworkRecord(f)
	if a.drainConfig != nil && a.frameworks.len() == 0 {
		a.drainConfig, a.drainStart = nil, time.Time{}
		a.storeDrain()
	}
	a.exitIfIdle()
}

// FormatDuration formats a duration as Mesos does: "5secs", "1.5mins".
func FormatDuration(d time.Duration) string {
	for _, u := range []struct {
		unit time.Duration
		name string
	}{{7 * 24 * time.Hour, "weeks"}, {24 * time.Hour, "days"}, {time.Hour, "hrs"}, {time.Minute, "mins"},
		{time.Second, "secs"}, {time.Millisecond, "ms"}, {time.Microsecond, "us"}} {
		if d >= u.unit {
			return fmt.Sprintf("%g%s", float64(d)/float64(u.unit), u.name)
		}
	}
	return fmt.Sprintf("%dns", d.Nanoseconds())
}
