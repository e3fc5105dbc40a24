package core

// If the new task of an instance does not fit next to the old one, the old one stops first. Otherwise a service with an
// instance on every host, and a limit of one per host, could never replace anything. api.Update.UnavailableOf limits
// how many instances may be down for this.

// capacityWait is how long a new task waits for capacity next to the old one, in ms, because more offers may be on
// their way.
const capacityWait = 5_000

// needsCapacityOf reports whether the pending task t cannot be placed while old runs, but could be without it.
func (sv *services) needsCapacityOf(t, old *task) bool {
	if t.rec.State != taskPending || old.stopping() || old.rec.State == taskUnreachable || !sv.mesos.subscribed ||
		sv.inRestoreGrace() {
		return false
	}
	if last := t.job.slot(t.rec.Instance).lastOn(t.class.gen); t.rec.QuickFailures > 0 && last != nil &&
		!last.rec.Infrastructure {
		return false // a failing task must not displace one that serves
	}
	if t.rec.Pin != "" {
		return sv.pinnedNeedsCapacityOf(t, old)
	}
	since, limited := sv.awaitsCapacitySince(t, 0), sv.placer.LimitedEverywhere(t.Class())
	if due := since + capacityWait; due > sv.now && !limited {
		sv.touchAt(t.job, due)
		return false
	}
	sv.touchAt(t.job, sv.now+capacityWait) // nothing touches the job when resources become free
	return (limited || sv.placer.FitsNowhere(t.Class(), sv.now-since)) && sv.placer.FitsWithout(t.Class(), old)
}

// pinnedNeedsCapacityOf is needsCapacityOf for a task that has only one agent to choose from.
func (sv *services) pinnedNeedsCapacityOf(t, old *task) bool {
	waited := sv.now - sv.awaitsCapacitySince(t, 0)
	sv.touchAt(t.job, sv.now+capacityWait)
	return (waited >= capacityWait || t.Class().NeedsPortOf(old)) && sv.placer.FitsOnlyWithout(t, old, waited)
}

// scheduleCapacityCheck schedules a call of needsCapacityOf for a task that was just created beside
// another.
func (sv *services) scheduleCapacityCheck(cl *class) {
	if cl.placing.HasLimits() {
		sv.touchAt(cl.job, sv.now) // the limits may already rule out all agents
	} else {
		sv.touchAt(cl.job, sv.now+capacityWait)
	}
}
