package model

import (
	"fmt"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// slave is the master's state of a registered agent. Mesos's old name for agents distinguishes it from
// agent, the agent itself.
type slave struct {
	id      string
	host    *host
	info    *mesos.AgentInfo
	url     *mesos.URL
	machine *machine

	connected bool // its process is connected
	active    bool // its resources are offered
	reverted  bool // it has missed operations, so its tasks may have resources that are not in total

	registered, reregistered, drainStart time.Time

	total, free    bag
	used           ordered[*framework, bag] // by executors, and by tasks that are not terminal
	tasks          *ordered[taskKey, *task]
	executors      *ordered[taskKey, *slaveExecutor]
	offers         *ordered[string, *offer]
	inverse        *ordered[string, *inverseOffer]
	inversePending map[string]bool  // frameworks from which the allocator awaits an inverse offer response
	killed         map[taskKey]bool // tasks to kill again when the agent reconnects
	ping           *timer           // set while disconnected
}

// taskKey identifies a task or an executor.
type taskKey struct{ framework, id string }

type slaveExecutor struct {
	info      *mesos.ExecutorInfo
	bag       bag
	framework *framework
}

func (s *slave) addUsed(f *framework, b bag) { s.used.set(f, s.used.get(f).add(b)) }

func (s *slave) subUsed(f *framework, b bag) {
	if rest := s.used.get(f).sub(b); len(rest) > 0 {
		s.used.set(f, rest)
	} else {
		s.used.delete(f)
	}
}

func (s *slave) recomputeFree() {
	s.free = s.total.clone()
	for _, b := range s.used.all() {
		s.free = s.free.sub(b.allocatedTo(""))
	}
	for _, o := range s.offers.all() {
		s.free = s.free.sub(o.bag.allocatedTo(""))
	}
}

// isUsedBy reports whether the framework has offers, executors or running tasks on the agent.
func (s *slave) isUsedBy(f *framework) bool {
	for _, o := range s.offers.all() {
		if o.framework == f {
			return true
		}
	}
	for _, e := range s.executors.all() {
		if e.framework == f {
			return true
		}
	}
	for _, t := range s.tasks.all() {
		if t.framework == f && !isTerminal(t.state) {
			return true
		}
	}
	return false
}

// sendToAgent sends a message to an agent. The message is lost if the agent is not connected when it
// arrives.
func (ma *master) sendToAgent(s *slave, message func(*agent)) {
	if !s.connected {
		return
	}
	ma.m.post(func() {
		if a := s.host.agent; a != nil && a.id == s.id {
			message(a)
		}
	})
}

// registration is an agent's registration message.
type registration struct {
	host       *host
	info       *mesos.AgentInfo
	frameworks []*mesos.FrameworkInfo
	executors  []*mesos.ExecutorInfo
	tasks      []taskState
	reserved   bag
}

func (r registration) total() bag {
	return bagOf(r.info.Resources, "").sub(r.reserved.convert(resource.asConfigured)).add(r.reserved)
}

// register registers a new agent and assigns its id.
func (ma *master) register(r registration) {
	if ma.rejectDown(r) {
		return
	}
	if old := ma.slaves.get(r.host.lastID); old != nil && !old.connected {
		ma.dropSlave(old, "a new agent registered at the same address")
	}
	info := *r.info
	info.ID = &mesos.AgentID{Value: fmt.Sprintf("%s-S%d", ma.id, ma.nextAgent)}
	ma.nextAgent++
	r.info = &info
	r.host.neighborTasks = ordered[string, bag]{} // a new agent recovers no tasks
	ma.storeAgent(&info)
	s := ma.addSlave(r)
	ma.sendToHost(r.host, func(a *agent) { a.handleRegistered(s.id) })
}

// sendToHost sends a message to an agent that may not be registered.
func (ma *master) sendToHost(h *host, message func(*agent)) {
	ma.m.post(func() {
		if h.agent != nil {
			message(h.agent)
		}
	})
}

func (ma *master) addSlave(r registration) *slave {
	info := r.info
	ip := r.host.spec.IP
	path, scheme := "/slave(1)", "http" // http even if agents use TLS
	s := &slave{
		id: info.ID.Value, host: r.host, info: info, connected: true, active: true, registered: ma.m.now,
		url: &mesos.URL{Scheme: scheme, Path: &path,
			Address: mesos.Address{Hostname: &info.Hostname, IP: &ip, Port: info.GetPort()}},
		machine: ma.machine(machineOfAgent(r)),
		total:   r.total(), inversePending: map[string]bool{}, killed: map[taskKey]bool{},
		tasks: newOrdered[taskKey, *task](), executors: newOrdered[taskKey, *slaveExecutor](),
		offers: newOrdered[string, *offer](), inverse: newOrdered[string, *inverseOffer](),
	}
	s.free, r.host.lastID = s.total.clone(), s.id
	ma.slaves.set(s.id, s)
	ma.alloc.addTotal(s)
	ma.addReported(s, r)
	for _, b := range r.host.neighborTasks.all() {
		ma.addNeighborTask(s, b)
	}
	ma.publishAgentAdded(s)
	ma.alloc.addCandidate(s)
	ma.alloc.scheduleNow()
	return s
}

// addReported adds the frameworks, executors and tasks that a registering agent reports.
func (ma *master) addReported(s *slave, r registration) {
	for _, info := range r.frameworks {
		if id := info.ID.Value; !ma.frameworks.has(id) && !ma.completed.has(id) {
			ma.recoverFramework(info)
		}
	}
	for _, info := range r.executors {
		if f := ma.frameworks.get(info.FrameworkID.GetValue()); f != nil {
			ma.deduct(s, f, ma.addExecutor(s, f, info).bag)
		}
	}
	for _, t := range r.tasks {
		if f := ma.frameworks.get(t.frameworkID()); f != nil {
			f.unreachable.delete(t.id)
			added := ma.addTask(s, f, t)
			if !isTerminal(t.state) {
				ma.deduct(s, f, added.bag)
			}
		}
	}
}

// deduct allocates free resources of an agent to a framework without an offer.
func (ma *master) deduct(s *slave, f *framework, b bag) {
	plain := b.allocatedTo("")
	s.free = s.free.sub(plain)
	ma.alloc.acquire(f, roleOfBag(b), plain)
}

// reregister handles an agent that already has an id: one that was briefly disconnected, one that was
// unreachable, or one that an earlier master knew.
func (ma *master) reregister(r registration) {
	id := r.info.ID.Value
	if ma.gone[id] {
		ma.sendToHost(r.host, func(a *agent) { a.terminate("Agent has been marked gone") })
		return
	}
	if ma.rejectDown(r) {
		return
	}
	if s := ma.slaves.get(id); s != nil {
		ma.reconnect(s, r)
		return
	}
	known := ma.recovered.has(id)
	text := "Unknown agent reregistered"
	if ma.unreachable.has(id) {
		text = "Unreachable agent re-reregistered"
	}
	ma.recovered.delete(id)
	ma.unreachable.delete(id)
	ma.storeAgent(r.info)
	if !known {
		ma.notifyReregistered(r.tasks, text)
	}
	s := ma.addSlave(r)
	s.reregistered = ma.m.now
	if ma.deactivated[id] {
		ma.deactivateSlave(s)
	}
	ma.sendToAgent(s, func(a *agent) { a.handleReregistered(nil) })
	if d := ma.draining[id]; d != nil {
		config := d.Config
		ma.sendToAgent(s, func(a *agent) { a.drain(&config) })
		ma.maybeFinishDrain(s)
	}
	ma.shutdownCompleted(s, r)
}

// notifyReregistered sends frameworks an update for each task on an agent that was unreachable. The
// agent's own update follows, if there is one.
func (ma *master) notifyReregistered(tasks []taskState, text string) {
	for _, t := range tasks {
		if f := ma.frameworks.get(t.frameworkID()); f != nil {
			s := ma.m.status(statusFields{task: t.id, agent: t.agentID, state: t.state,
				source: mesos.SOURCE_MASTER, reason: mesos.REASON_AGENT_REREGISTERED, message: text,
				executor: t.executorID})
			inheritStatus(&s, t.history)
			ma.forward(f, s)
		}
	}
}

// shutdownCompleted shuts down the executors of removed frameworks.
func (ma *master) shutdownCompleted(s *slave, r registration) {
	for _, info := range r.frameworks {
		if id := info.ID.Value; ma.completed.has(id) {
			ma.sendToAgent(s, func(a *agent) { a.shutdownFramework(id) })
		}
	}
}

// reconnect handles an agent that reregisters before it was marked unreachable.
func (ma *master) reconnect(s *slave, r registration) {
	ma.m.stop(s.ping)
	s.reregistered, s.connected = ma.m.now, true
	if known := s.total.checkpointed(); !known.contains(r.reserved) || !r.reserved.contains(known) {
		s.total, s.reverted = r.total(), true
		s.recomputeFree()
	}
	tasks, executors := map[taskKey]bool{}, map[taskKey]bool{}
	for _, t := range r.tasks {
		tasks[taskKey{t.frameworkID(), t.id}] = true
	}
	for _, e := range r.executors {
		executors[taskKey{e.FrameworkID.GetValue(), e.ExecutorID.Value}] = true
	}
	var unknown []lostTask
	for key, t := range s.tasks.all() {
		if !tasks[key] {
			unknown = append(unknown, lostTask{key, t.framework.partitionAware})
		}
	}
	ma.sendToAgent(s, func(a *agent) { a.handleReregistered(unknown) })
	for _, e := range s.executors.values() {
		if !executors[taskKey{e.framework.id, e.info.ExecutorID.Value}] {
			ma.removeExecutor(s, e)
		}
	}
	for _, t := range r.tasks {
		if key := (taskKey{t.frameworkID(), t.id}); s.killed[key] && !isTerminal(t.state) {
			ma.sendToAgent(s, func(a *agent) { a.killTask(key.framework, key.id, nil) })
		}
	}
	if !ma.deactivated[s.id] {
		s.active = true
		ma.alloc.scheduleAfter(ma.m.now)
	}
	ma.alloc.addCandidate(s)
	if d := ma.draining[s.id]; d != nil {
		config := d.Config
		ma.sendToAgent(s, func(a *agent) { a.drain(&config) })
		ma.maybeFinishDrain(s)
	}
	ma.shutdownCompleted(s, r)
}

// lostTask is a task that the master launched but the agent does not know.
type lostTask struct {
	taskKey
	partitionAware bool
}
