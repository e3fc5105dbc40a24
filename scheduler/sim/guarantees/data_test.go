package guarantees

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// The rule is that of "A failed deploy" in docs/users/volumes.md.

// observeData follows whose data the volumes have. rec is the next record of a deploy.
func (w *world) observeData(d *deploy, rec *record.Deploy) {
	if !w.service.hasVolumes || d.Deploy == nil || d.State == rec.State {
		return
	}
	switch {
	case rec.State == succeeded, rec.State == rolledBack && !rec.AwaitsBefore(), rec.State == cancelled && d.isUndone:
		for i := range w.instances {
			w.instances[i].lastStarted, w.instances[i].mayHaveRun = noVersion, noVersion
		}
	case d.State == inProgress && rec.State != superseded && !rec.AwaitsBefore() && !w.isUndoing:
		hasStopped := rec.State == failed
		followsRollback := w.lastSucceeded() != w.lastSuccessful() // which may have left data of the later version
		mayKeep := hasStopped && (w.mayHaveNewData() || followsRollback)
		d.keepsData = !d.isRollback() && (w.hasNewData() || mayKeep)
	}
}

func (w *world) isNew(v version) bool { return v != noVersion && v != w.lastSuccessful() }

// hasNewData reports whether the command of another version than the last successful one has last run on a volume.
func (w *world) hasNewData() bool {
	return slices.ContainsFunc(w.instances[:], func(in instance) bool { return w.isNew(in.lastStarted) })
}

// mayHaveNewData reports whether the scheduler cannot rule that out.
func (w *world) mayHaveNewData() bool {
	isStarting := func(t *task) bool { return w.isNew(t.version) && t.isLaunched() }
	return slices.ContainsFunc(w.tasks, isStarting) ||
		slices.ContainsFunc(w.instances[:], func(in instance) bool { return w.isNew(in.mayHaveRun) })
}
