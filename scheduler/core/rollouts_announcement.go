package core

import (
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// New tasks become ready only once they are announced. A change in place has no such tasks, and those of a blue-green
// deploy are announced together, so these deploys wait for the announcement itself.

func (s *state) isAnnounced(spec *api.Spec) bool { return spec.IsAnnounced(s.cfg.AnnouncesAll) }

// awaitsServerSet reports whether a task that is not ready should be in a ServerSet, and is not known to be.
func (s *state) awaitsServerSet(t *task) bool {
	return !t.announced && getsTraffic(t) && s.isAnnounced(routingOf(t))
}

// awaitsAnnouncement reports whether a job's current deploy, whose rollout is rec, is a change in place with other
// announce settings than before, and has to wait until they are written. The old ServerSet keeps its members meanwhile.
func (s *state) awaitsAnnouncement(j *job, rec *record.Rollout) bool {
	d := j.target()
	if !s.isAnnounced(d.class.spec) || !d.rec.IsInPlace() || j.rec.Paused || rec.Announced {
		return false
	}
	return j.changesSection(rec.Back, routeInServerSet)
}

// routeInServerSet returns the settings that decide where the instances of a spec are announced, and how.
func routeInServerSet(spec *api.Spec) any {
	if spec.Announce == nil {
		return nil
	}
	return [2]string{spec.Announce.ServerSet, spec.Announce.Port}
}

// triesOtherServerSet reports whether a rollout changes where its instances are announced.
func (r *jobRollout) triesOtherServerSet() bool {
	hasWayBack := r.rec.Phase != phaseRollingBack && r.fallback() != nil
	return hasWayBack && routeInServerSet(r.deploy.class.spec) != routeInServerSet(r.fallback().class.spec)
}

// releaseUnannounced makes the tasks ready that wait for an announcement which the job's new settings do not ask for.
// Nothing would report one.
func (s *state) releaseUnannounced(j *job) {
	for _, slot := range j.slots {
		for _, t := range slot.live {
			if t.rec.Proven && !s.awaitsRoute(t) {
				s.timers.add(timer{at: s.now + 1, kind: timerReady, task: t})
			}
		}
	}
}

// handleAnnouncedDeploys records which deploys have their ServerSets. deploys has their numbers, by job.
func (ro *rollouts) handleAnnouncedDeploys(deploys map[string]uint32) {
	for _, key := range slices.Sorted(maps.Keys(deploys)) {
		j := ro.jobByKey[key]
		if j == nil || j.rollout == nil || j.rec.Deploy != deploys[key] {
			continue
		}
		isSwitching := j.rec.Switching == deploys[key]
		switch r := j.rollout; {
		case isSwitching && r.rec.Phase == phaseRollingBack:
			ro.endSwitch(j)
			ro.withholdOldSet(r)
		case isSwitching && !r.rec.Announced, r.rec.Deploy == deploys[key] && ro.awaitsAnnouncement(j, r.rec):
			ro.editRollout(r).Announced = true
		default:
			continue
		}
		ro.touch(j)
	}
}

// diagnoseAnnouncement returns zero unless a task, which may be nil, only lacks its place in the ServerSet.
func (s *state) diagnoseAnnouncement(t *task) api.Diagnosis {
	if t == nil || !t.rec.Proven || !s.awaitsServerSet(t) {
		return api.Diagnosis{}
	}
	return diagnoseServerSet(t.job)
}

func diagnoseServerSet(j *job) api.Diagnosis {
	return api.Diagnosis{
		Cause: "The instances could not be announced in their ServerSet.",
		NextStep: "Check that ZooKeeper is available, that Perigee may write to the ServerSet's path, " +
			"and that no other team's jobs are announced there.",
		Command: "perigee explain " + j.rec.Key,
	}
}
