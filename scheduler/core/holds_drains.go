package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A drain marks all service instances on its machine for replacement. Service reconciliation does the rest:
// replacements start first, stop-first jobs wait until they can spare another instance, and every change of a job
// triggers another check. Runs may finish, until the deadline. Instances of per-agent services do not move, and stop
// last. Stateful instances cannot move either, and are evicted before them.

// drainInterval is how often a drain renews lost marks, in ms. A user who kills a replacement, for example,
// removes the mark.
const drainInterval = 10_000

// armDrainTimer has a drain in progress continue after drainInterval, or at its deadline.
func (h *holds) armDrainTimer(m *hostHold) {
	if m.state.Phase != hold.Draining {
		return
	}
	h.armHoldTimer(h.now + drainInterval)
	if m.state.Deadline > h.now {
		h.armHoldTimer(m.state.Deadline)
	}
}

// markDraining marks the tasks that a drain has to move.
func (h *holds) markDraining(m *hostHold) {
	if m.state.Phase != hold.Draining {
		return
	}
	m.remaining, m.vacatedAt = nil, 0
	for _, hosted := range h.placer.TasksOn(m.rec.Host) {
		t := hosted.(*task)
		t.draining = true
		m.remaining = append(m.remaining, t)
	}
	slices.SortFunc(m.remaining, func(a, b *task) int { return cmp.Compare(a.rec.Id, b.rec.Id) })
}

// cancelMoves cancels the moves of a drain that has ended. A replacement that is already placed still takes over.
func (h *holds) cancelMoves(m *hostHold) {
	for _, t := range m.remaining {
		t.draining, t.isPastDeadline = false, false
		if t.run != nil || !t.live() || !t.rec.Replace || !t.isEstablished() || t.isPinned() {
			continue
		}
		h.touch(t.job)
		next := t.job.slot(t.rec.Instance).onVersion(t.class.version())
		if t.rec.MustRestart || (next != t && next.launched()) {
			continue
		}
		h.services.cancelReplace(t)
	}
}

// abandonDrain lets the tasks of a machine stay, and its evicted instances start, even if it is still held.
func (h *holds) abandonDrain(m *hostHold) {
	h.cancelMoves(m)
	m.remaining, h.endedAt = nil, h.now
	h.placer.Recheck(h.placer.AgentOn(m.rec.Host))
}

// drain continues a drain, and records when no tasks are left.
func (h *holds) drain(m *hostHold) {
	if m.state.Phase != hold.Draining {
		return
	}
	deadline, reason := m.state.Deadline, m.state.BarReason()
	m.remaining = slices.DeleteFunc(m.remaining, func(t *task) bool { return !t.live() })
	h.addRestarted(m)
	late := deadline != 0 && deadline <= h.now
	isEvicted := h.evictInstances(m, late)
	stage := h.stageOf(m, isEvicted)
	h.placer.SetDrainStage(m.rec.Host, stage)
	if len(m.remaining) == 0 && stage == placement.Evacuated {
		h.finishDrain(m)
		return
	}
	m.vacatedAt = 0
	defer h.trace.set(h.trace.current)
	for _, t := range m.remaining {
		h.trace.task(t, Reconciling)
		if late {
			h.tasks.enforceDeadline(t)
		}
		switch {
		case t.stopping():
		case t.job.isPerAgent():
			if stage == placement.Evacuated {
				h.tasks.stop(t, "its machine is "+reason)
			}
		case t.job.isOneOff() && t.rec.LaunchedAt >= deadline: // a user is saving data from the machine
		case late:
			h.editTask(t).Infrastructure = true // not its own fault
			h.tasks.stop(t, "its machine is "+reason+", and the deadline has passed")
		case t.run != nil, t.rec.Replace, t.job.rec.Removing, t.class.isStateful():
		default:
			h.editTask(t).Replace = true
			h.emitTask(t, "task.restart_asked", "its machine is "+reason, "")
			h.touch(t.job)
		}
	}
}

// maxNeighborWait is how long the end of a drain waits for a list of agents, in ms.
const maxNeighborWait = 60_000

// finishDrain records that Perigee's tasks have left a machine. Somebody may switch it off next, so it first waits for
// a list of agents that shows what other frameworks have there now.
func (h *holds) finishDrain(m *hostHold) {
	if m.vacatedAt == 0 {
		m.vacatedAt = h.now
	}
	host := m.rec.Host
	isListed := h.listing.asOf != 0 && h.placer.IsRegistered(h.placer.AgentOn(host))
	awaitsFirstList := !h.mesos.listed && len(h.census.known) > 0
	isOutdated := awaitsFirstList || (isListed && h.listing.asOf < m.vacatedAt)
	if isOutdated && h.now < m.vacatedAt+maxNeighborWait {
		h.requestList()
		h.awaitsList = true
		return
	}
	if isOutdated {
		h.placer.DoubtNeighbors(host)
	}
	neighbors := h.placer.NeighborsOn(host)
	h.edit(m).DrainedAt = h.now
	h.reindex(m)
	m.vacatedAt = 0
	lead := m.state.Lead
	h.emit(&record.Event{Type: "agent.drained", Agent: m.state.Agent, Host: host, Actor: lead.By, Message: lead.Reason,
		Reason: neighbors.Remains()})
}

// addRestarted adds the pinned tasks that have been launched on a machine since its drain began.
func (h *holds) addRestarted(m *hostHold) {
	for _, hosted := range h.placer.TasksOn(m.rec.Host) {
		if t := hosted.(*task); !t.draining {
			t.draining, m.remaining = true, append(m.remaining, t)
		}
	}
	slices.SortFunc(m.remaining, func(a, b *task) int { return cmp.Compare(a.rec.Id, b.rec.Id) })
}

// stageOf returns the stage of a drain in progress.
func (h *holds) stageOf(m *hostHold, isEvicted bool) placement.DrainStage {
	if !isEvicted || slices.ContainsFunc(m.remaining, func(t *task) bool { return !t.job.isPerAgent() }) ||
		h.quarantined.hasTaskOn(m.rec.Host) {
		return placement.Draining
	}
	return placement.Evacuated
}
