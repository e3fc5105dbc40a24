package rollout

import "github.com/perigee-sched/perigee/scheduler/record"

// One set of a blue-green service has all the traffic, in a deploy and in its return.

// AwaitsSwitchBack reports whether a blue-green deploy is being undone, and the set that it returns to has no traffic
// yet.
func AwaitsSwitchBack(rec *record.Rollout, job *record.Job) bool {
	return rec.Phase == returning && (job.ServingOnly == rec.Deploy || job.Withheld == rec.Back)
}

// moveTraffic takes the traffic from the set that should no longer have it. It reports whether the description of the
// service is out of date afterwards.
func (m *machine) moveTraffic() (isOver bool) {
	isSwitching := m.Job.Switching == m.rec.Deploy
	isInDoubt := m.clock.HasMaster && (m.Blocker == Unconfirmed || m.Blocker == Unjudged)
	mustNotSwitch := m.isHeld() || !m.isStable || isInDoubt
	switch {
	case m.CanSwitchBack:
		NoteProgress(m.edit(), m.clock.Now)
		m.do(SwitchBack{})
		return true
	case isSwitching && mustNotSwitch:
		m.do(CancelSwitch{})
	}
	return false
}

// switchesSets reports whether the rollout starts a whole set, and has yet to move all traffic to it.
func (m *machine) switchesSets() bool {
	if m.rec.Phase == returning {
		return AwaitsSwitchBack(m.rec, m.Job)
	}
	return m.Policy.IsBlueGreen(m.rec)
}

// switchesAtEnd reports whether its set gets the traffic even if the rollout leaves instances behind. A return switches
// as soon as its set is good enough, so one that has not is too small.
func (m *machine) switchesAtEnd() bool { return m.switchesSets() && m.rec.Phase != returning }
