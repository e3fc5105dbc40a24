package core

import (
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (t *task) live() bool     { return !t.rec.State.Terminal() }
func (t *task) stopping() bool { return t.rec.StopAt != 0 }
func (t *task) launched() bool { return t.rec.State != taskPending }

// Record and Class implement placement.Task.
func (t *task) Record() *record.Task { return t.rec }
func (t *task) Class() *placement.Class {
	if t.sized != nil {
		return t.sized
	}
	return t.class.placing
}

// isPinned reports whether the next task of its instance can run on no other agent.
func (t *task) isPinned() bool { return t.job.isPerAgent() || t.class.isStateful() }

// wasRestarted reports whether the reconciler has stopped a task for another of its version.
func (t *task) wasRestarted() bool { return t.rec.Successor == t.class.gen }

func (t *task) isStandby() bool { return t.job.rec.IsStandby(t.rec) }
