package guarantees

import (
	"slices"
	"time"
)

// lateExitTime is just below the time for which a task without checks must run.
const lateExitTime = 4 * time.Second

// symptom is a way in which tasks misbehave.
type symptom int

const (
	staysUnready      symptom = iota // until the phase is released
	crashes                          // before the first result of its check
	exitsLate                        // with status 0 after lateExitTime, without having passed its check
	breaksSidecar                    // from before the main process is ready
	breaksSidecarLate                // from lateExitTime on
	killsAgent                       // before it is ready
)

// defect says which tasks have a symptom.
type defect struct {
	symptom  symptom
	version  version
	instance int
}

const allInstances = -1

func (u *user) has(s symptom, t *task) bool {
	return slices.Contains(u.defects, defect{s, t.version, allInstances}) ||
		slices.Contains(u.defects, defect{s, t.version, int(t.Instance)})
}

func (u *user) isStuck(t *task) bool { return u.has(staysUnready, t) }

func (u *user) hasBadSidecar(t *task) bool {
	return u.has(breaksSidecar, t) || u.has(breaksSidecarLate, t)
}

func (u *user) isCrashing(t *task) bool {
	return u.has(crashes, t) || u.has(exitsLate, t) || u.hasBadSidecar(t)
}

func (w *world) isHealthy(v version) bool {
	return !w.isTooLarge(v) && !slices.ContainsFunc(w.defects, func(d defect) bool { return d.version == v })
}

// isTolerable reports whether a version is healthy, apart from crashes within update.failures.
func (w *world) isTolerable(v version) bool {
	all := count(w.defects, func(d defect) bool { return d.version == v })
	local := count(w.defects, func(d defect) bool {
		return d.version == v && d.symptom == crashes && d.instance != allInstances
	})
	return !w.isTooLarge(v) && all == local && local <= w.tolerated
}

// isBad reports whether a version works on no instance, and never will.
func (u *user) isBad(v version) bool {
	return slices.ContainsFunc(u.defects, func(d defect) bool {
		return d.version == v && d.instance == allInstances && d.symptom != staysUnready
	})
}

// deployWith deploys the next version, with a defect.
func deployWith(s symptom, instance int) func(*world) {
	return func(w *world) {
		w.defects = append(w.defects, defect{s, w.file.version + 1, instance})
		w.deployNext(false)
	}
}

func (u *user) cure(s symptom) {
	u.defects = slices.DeleteFunc(u.defects, func(d defect) bool { return d.symptom == s })
}

// stick makes tasks of the first version unready, including those that are running.
func (w *world) stick(instances ...int) {
	for _, i := range instances {
		w.defects = append(w.defects, defect{staysUnready, firstVersion, i})
	}
	w.updateReadiness()
}

func (w *world) unstick() {
	w.cure(staysUnready)
	w.updateReadiness()
}

func (w *world) updateReadiness() {
	for _, p := range w.processes {
		if p.task != nil && p.isStuck != w.isStuck(p.task) {
			p.isStuck = !p.isStuck
			p.reportReadiness()
		}
	}
}
