package guarantees

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const drainTimeout = 30 * time.Second

func drain(w *world, t *task) {
	w.request(core.HoldAgents{Hosts: []string{t.Host}, Drain: true})
}

// drainByDeadline drains two machines, which may be more than the service can spare.
func drainByDeadline(w *world, _ *task) {
	hosts := w.servingHosts()
	hosts = hosts[:min(2, len(hosts))]
	w.request(core.HoldAgents{Hosts: hosts, Drain: true, DrainTimeout: drainTimeout.Milliseconds()})
	w.run(drainTimeout + time.Second)
	if slices.ContainsFunc(w.tasks, func(t *task) bool { return t.isPlaced() && w.isOverdue(t.agent) }) {
		w.fail(violation{3, "a task outlasts the deadline of its drain"})
	}
}

// drainInTurns drains all machines of the service, one at a time.
func drainInTurns(w *world, _ *task) {
	w.request(core.HoldAgents{Hosts: w.servingHosts(), Drain: true, Batch: 1})
}

func (w *world) servingHosts() (hosts []string) {
	for _, t := range w.runningTasks() {
		if t.serves && t.agent.isUsable() && !slices.Contains(hosts, t.Host) {
			hosts = append(hosts, t.Host)
		}
	}
	return hosts
}

// observeHold follows the drains that begin by themselves, and checks their ends.
func (w *world) observeHold(m *record.HeldMachine) {
	a := w.agent(m.Host)
	a.hold = hold.Effective(m, func(key string) *record.HoldRequest {
		r, _ := w.journal[key].(*record.HoldRequest)
		return r
	})
	a.isDrained = a.hold.MovesTasks()
	batch := a.hold.Lead
	isInTurn := func(o *agent) bool { return o.isDrained && slices.Contains(o.hold.Batches, batch.BatchId) }
	if batch.GetBatchSize() > 0 && count(w.agents, isInTurn) > int(batch.BatchSize) {
		w.fail(violation{3, "a drain takes more machines than its batch"})
	}
	runsThere := func(t *task) bool { return t.agent == a && t.hasProcess() && !a.isPartitioned }
	if m.DrainedAt != 0 && slices.ContainsFunc(w.tasks, runsThere) {
		w.fail(violation{3, "a machine counts as drained while a task runs there"})
	}
}

func (a *agent) isHeld() bool { return a.hold.Phase != hold.Active }

func (w *world) isOverdue(a *agent) bool {
	return a.hold.Deadline != 0 && w.now.UnixMilli() >= a.hold.Deadline
}

func (w *world) stalledDrain() *violation {
	isWaiting := slices.ContainsFunc(w.agents, func(a *agent) bool { return a.hold.Phase == hold.Waiting })
	isDraining := slices.ContainsFunc(w.agents, func(a *agent) bool { return a.isDrained })
	if isWaiting && !isDraining && w.instancesWith((*task).isAvailable) == w.size() {
		return &violation{3, "a drain in batches does not begin"}
	}
	for _, a := range w.agents {
		isInUse := slices.ContainsFunc(w.processes, func(p *process) bool { return p.agent == a })
		mayBeNeeded := w.isReserved(a) && w.instancesWith((*task).isAvailable) < max(w.minAvailable(), 1)
		if a.isDrained && a.hold.DrainedAt == 0 && !a.isLost && !isInUse && !mayBeNeeded {
			return &violation{3, "the drain of an empty machine does not end"}
		}
	}
	return nil
}

func (w *world) endDrains() {
	w.deliver()
	var hosts []string
	for _, a := range w.agents {
		if a.isHeld() {
			hosts = append(hosts, a.host)
			a.hold, a.isDrained = hold.State{}, false
		}
	}
	if hosts != nil {
		w.request(core.ReleaseAgents{Hosts: hosts})
	}
}
