package guarantees

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

const month = 30 * 24 * time.Hour

// idle lets a long time pass. To save core's polls, it leaps further the longer nothing has changed.
func (w *world) idle(d time.Duration) {
	const minLeap = 3 * time.Minute
	for end := w.now.Add(d); w.now.Before(end); {
		leap := max(minLeap, w.since(w.changedAt))
		if leap > 3*w.deadline {
			leap = d
		}
		w.jumpToEarliest(w.now.Add(min(leap, end.Sub(w.now))))
		w.run(quietTime / 2)
		for w.since(w.changedAt) < quietTime && w.now.Before(end) {
			w.run(quietTime / 2)
		}
	}
}

// waitMonth lets all deadlines and overrides run out.
func (w *world) waitMonth() {
	w.isQuiet = true
	w.finishStops()
	w.settle()
	w.idle(month)
	if w.rollout != nil { // the leap may have ended a mass outage, after which a deadline starts over
		w.changedAt = w.now
		w.idle(6 * w.deadline)
	}
	w.isQuiet = false
}

// expireRecords confirms that the history is complete, so that core drops its old ended tasks.
func (w *world) expireRecords() {
	w.send(core.Histories{Live: []core.HistoryPosition{
		{Address: "s", Through: w.steps, Step: core.HistoryLoaded + w.steps}}})
	w.run(time.Second)
}

func passMonth(w *world) {
	w.waitMonth()
	w.expireRecords()
	isAway := func(a *agent) bool { return (a.isLost || a.isDrained) && w.neverReplaces() }
	isToBlame := func(t *task) bool {
		isExcused := w.rollout == nil && w.isUntouchedBySpec(t.Instance)
		isSkipped := w.latest().isRollingBack() && w.rollout.GetSkipped()[t.Instance] // as it must be by now
		wasBack := w.latest().State == rollingBack && (t.CreatedAt < w.latest().CreatedAt || t.hasServed)
		return t.Deploy == w.job.Deploy && t.failsCheck() && !isExcused && !isSkipped && !wasBack
	}
	holdsUpStep := func(t *task) bool { return t.isCutOff() && w.rollout != nil && w.isInStep(t.Instance) }
	isHopeless := w.isTooLarge(w.target()) && !w.stopsFirst() && !slices.ContainsFunc(w.tasks, holdsUpStep)
	awaitsAgent := slices.ContainsFunc(w.agents, isAway) && !slices.ContainsFunc(w.tasks, isToBlame) && !isHopeless
	mayWait := isSuspended(w.rollout) || w.rollout.GetPhase() == atPromotion || awaitsAgent
	hasNoDeadline := w.rollout.GetPhase() == migrating // its executor enforces the timeout
	if (w.rollout != nil || w.awaitsScaling()) && !mayWait && !hasNoDeadline {
		w.fail(violation{6, "a deploy outlasts its deadline"})
	}
}

func pauseForMonth(w *world) {
	w.request(core.PauseJob{Job: serviceKey})
	w.returnAfterMonth(func() { w.request(core.ResumeJob{Job: serviceKey}) })
}

func canScaleToZero(w *world) bool { return hasCount(w) && !w.service.isAutoscaled && w.rollout == nil }

func scaleToZeroForMonth(w *world) {
	n := w.size()
	w.scaleTo(0)
	w.returnAfterMonth(func() { w.scaleTo(n) })
}

// returnAfterMonth starts a service again, after its ended tasks have expired and its leader has changed. It must get
// the same versions as without either.
func (w *world) returnAfterMonth(start func()) {
	w.waitMonth()
	trace := w.trace
	w.trace = nil
	before := takeSnapshot(w)
	var expected [maxInstances][maxVersions]bool
	control := w.try(func() {
		start()
		expected = w.versions()
	})
	before.rewind()
	w.trace = trace

	w.expireRecords()
	w.elect()
	start()
	if control == (outcome{}) && w.versions() != expected {
		w.fail(violation{1, "the expiry of ended tasks changes the version of an instance"})
	}
}

// versions returns which versions each instance has tasks of.
func (v *view) versions() (has [maxInstances][maxVersions]bool) {
	for _, t := range v.tasks {
		has[t.Instance][t.version] = true
	}
	return has
}
