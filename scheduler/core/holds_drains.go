package core

import (
	"cmp"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A drain marks all service instances on its machine for replacement. Service reconciliation does the rest:
// replacements start first, stop-first jobs wait until they can spare another instance, and every change of a job
// triggers another check. Runs may finish, until the deadline. Instances of per-agent services do not move, and stop
// last. Stateful instances cannot move either, and are evicted before them.

// hostHold is the hold of one machine, which gets no new tasks.
type hostHold struct {
	entry[*record.Hold]
	remaining []*task // tasks to drain, some of which may have ended
}

// drainInterval is how often a drain renews lost marks, in ms. A user who kills a replacement, for example,
// removes the mark.
const drainInterval = 10_000

// tasksByHost returns the live, launched tasks on machines, by host, in the order of their ids.
func (h *holds) tasksByHost(hosts []string) map[string][]*task {
	all := make(map[string][]*task, len(hosts))
	for _, host := range hosts {
		var hosted []*task
		for _, t := range h.placer.TasksOn(host) {
			hosted = append(hosted, t.(*task))
		}
		slices.SortFunc(hosted, func(a, b *task) int { return cmp.Compare(a.rec.Id, b.rec.Id) })
		all[host] = hosted
	}
	return all
}

// markDraining marks the tasks that a drain has to move.
func (h *holds) markDraining(m *hostHold, hosted []*task) {
	if m.rec.Drain && !m.rec.Waits && m.rec.DrainedAt == 0 {
		for _, t := range hosted {
			t.draining = true
		}
		m.remaining = hosted
	}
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

// abandonDrain lets the tasks of a machine stay, and its evicted instances start, although it is still held.
func (h *holds) abandonDrain(m *hostHold) {
	h.cancelMoves(m)
	m.remaining, h.endedAt = nil, h.now
	h.placer.Recheck(h.placer.AgentOn(m.rec.Host))
}

// drain continues a drain, and records when no tasks are left.
func (h *holds) drain(m *hostHold) {
	rec := m.rec
	if !rec.Drain || rec.Waits || rec.DrainedAt != 0 {
		return
	}
	m.remaining = slices.DeleteFunc(m.remaining, func(t *task) bool { return !t.live() })
	h.addRestarted(m)
	late := rec.Deadline != 0 && rec.Deadline <= h.now
	isEvicted := h.evictInstances(m, late)
	stage := h.stageOf(m, isEvicted)
	h.placer.SetDrainStage(rec.Host, stage)
	if len(m.remaining) == 0 && stage == placement.Evacuated {
		rec = h.edit(m)
		rec.DrainedAt = h.now
		h.emit(&record.Event{
			Type: "agent.drained", Agent: rec.Agent, Host: rec.Host, Actor: rec.By, Message: rec.Reason,
		})
		return
	}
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
				h.tasks.stop(t, "its machine is "+HoldReason(rec))
			}
		case t.job.isOneOff() && t.rec.LaunchedAt >= rec.Deadline: // a user is saving data from the machine
		case late:
			h.editTask(t).Infrastructure = true // not its own fault
			h.tasks.stop(t, "its machine is "+HoldReason(rec)+", and the deadline has passed")
		case t.run != nil, t.rec.Replace, t.job.rec.Removing, t.class.isStateful():
		default:
			h.editTask(t).Replace = true
			h.emitTask(t, "task.restart_asked", "its machine is "+HoldReason(rec), "")
			h.touch(t.job)
		}
	}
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

// occupiesBatch reports whether a held machine counts toward a batch. It does from its turn until it is active again
// or, if it is being decommissioned, until it has no tasks.
func occupiesBatch(rec *record.Hold) bool {
	isRetired := rec.Decommission && rec.DrainedAt != 0
	return rec.List != "" && !rec.Waits && !isRetired
}

// advanceBatches starts the next machines of batched holds. A machine that is active again still counts toward its
// batch until its evicted instances have recovered.
func (h *holds) advanceBatches() {
	inProgress, waiting := map[string]uint32{}, []string(nil)
	for _, host := range slices.Sorted(maps.Keys(h.byHost)) {
		switch rec := h.byHost[host].rec; {
		case rec.Waits:
			waiting = append(waiting, host)
		case occupiesBatch(rec):
			inProgress[rec.List]++
		}
	}
	if len(waiting) == 0 {
		return
	}
	var next []string
	recovering, outages := h.recoveringJobs(), outages{}
	for _, host := range waiting {
		m, awaits := h.byHost[host], ""
		switch list := m.rec.List; {
		case inProgress[list] >= m.rec.Batch:
		case inProgress[list]+uint32(len(recovering[list])) >= m.rec.Batch:
			awaits = recovering[list][0]
		default:
			if awaits = h.admitDrain(m, outages); awaits == "" {
				inProgress[list]++
				h.edit(m).Waits = false
				next = append(next, host)
			}
		}
		h.setAwaits(m, awaits)
	}
	if len(next) > 0 {
		h.start(next)
		h.armHoldTimer(h.now) // they may be empty already
	}
}

func (h *holds) setAwaits(m *hostHold, job string) {
	if m.rec.Awaits != job {
		h.edit(m).Awaits = job
	}
}
