package core

import (
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// With announce.wait, new tasks become ready only once they are announced. A change in place has no such tasks, so it
// waits for the announcement itself. The old ServerSet keeps its members meanwhile.

// awaitsAnnouncement reports whether a job's current deploy, whose rollout is rec, is a change in place with other
// announce settings than before, and has to wait until they are written.
func (j *job) awaitsAnnouncement(rec *record.Rollout) bool {
	d := j.target()
	settings := d.class.spec.Announce
	if settings == nil || !settings.Wait || !d.rec.IsInPlace() || j.rec.Paused || rec.Announced {
		return false
	}
	return j.changesSection(rec.Back, func(s *api.Spec) any { return s.Announce })
}

// releaseUnannounced makes the tasks ready that wait for an announcement which the job's new settings do not ask for.
// Nothing would report one.
func (s *state) releaseUnannounced(j *job) {
	for _, slot := range j.slots {
		for _, t := range slot.live {
			if t.rec.Proven && !awaitsRoute(t) {
				s.timers.add(timer{at: s.now + 1, kind: timerReady, task: t})
			}
		}
	}
}

// handleAnnouncedDeploys records which deploys have their ServerSets. deploys has their numbers, by job.
func (ro *rollouts) handleAnnouncedDeploys(deploys map[string]uint32) {
	for _, key := range slices.Sorted(maps.Keys(deploys)) {
		j := ro.jobByKey[key]
		if j == nil {
			continue
		}
		if r := j.inProgress(); r != nil && r.rec.Deploy == deploys[key] && j.awaitsAnnouncement(r.rec) {
			ro.editRollout(r).Announced = true
			ro.touch(j)
		}
	}
}

// checkAnnouncement fails a deploy that waits for its announcement, once it is out of time.
func (ro *rollouts) checkAnnouncement(r *rollout, step steps.Step) {
	if !ro.mesos.subscribed || ro.awaitDeadline(r, step) {
		r.job.stopWait = "ServerSet has yet to get the new announce settings"
		return
	}
	ro.failDeploy(r, fmt.Sprintf("the instances were not announced with the new settings within %s", r.policy.Deadline),
		api.Diagnosis{
			Cause: "The instances could not be announced with the new `announce` settings.",
			NextStep: "Check that ZooKeeper is available, that Perigee may write to the path in `announce.serverset`, " +
				"and that no other team's jobs are announced there.",
			Command: "perigee explain " + r.job.rec.Key,
		})
}
