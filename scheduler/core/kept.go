package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// A task that stops before its replacement serves records the agent on which that has room. Placement keeps that place
// until the replacement is launched. During a deploy it also keeps the task's own place for a rollback, until the
// instance serves again.

// keepPlace records the agent that the stop of a task has counted on.
func (sv *services) keepPlace(old *task, agent string) {
	sv.editTask(old).Keeps = agent
	old.job.displaced = append(old.job.displaced, old)
	sv.placer.Keep(old.job.siblings, sv.placesOf(old))
}

// keepPlaceOfCrashed keeps the place of a task that has served and failed during a deploy. On a full cluster, a pending
// task of the deploy would take it during the backoff, and might never serve.
func (sv *services) keepPlaceOfCrashed(t *task) {
	if t.hasCrashedInDeploy() && !slices.Contains(t.job.displaced, t) {
		t.job.displaced = append(t.job.displaced, t)
	}
}

func (t *task) hasCrashedInDeploy() bool {
	hasCrashed := t.rec.ReadyAt != 0 && !t.stopping() && (t.rec.State == taskFailed || t.rec.State == taskFinished)
	return hasCrashed && t.job.rollout != nil && t.class != nil && !t.isStandby() && !t.isPinned()
}

// placeOfCrashed returns the place that is kept for the pending restart of a crashed task, if there is one.
func (sv *services) placeOfCrashed(s *slot, old *task) []placement.Kept {
	if !old.hasCrashedInDeploy() || s.lastOn(old.class.gen) != old || s.serving() != nil {
		return nil
	}
	restart := s.onGen(old.class.gen)
	if restart == nil || restart.launched() || sv.isPlaceTaken(old) {
		return nil
	}
	return []placement.Kept{{Agent: old.rec.Agent, Instance: old.rec.Instance, Class: restart.class.placing,
		Awaited: true, WithinJob: true}}
}

// isPlaceTaken reports whether another instance has started on the agent and version of a task since that has ended.
func (sv *services) isPlaceTaken(old *task) bool {
	for resident := range sv.placer.Residents(old.rec.Agent) {
		t := resident.(*task)
		isAlike := t.job == old.job && t.class.gen == old.class.gen
		if isAlike && t.rec.LaunchedAt >= old.rec.EndedAt {
			return true
		}
	}
	return false
}

// loadKept finds the places that an earlier leader has kept for a service.
func (sv *services) loadKept(j *job) {
	j.displaced = []*task{}
	for _, s := range j.slots {
		if s.serving() != nil {
			continue
		}
		for _, t := range slices.Concat(s.ended, s.live) {
			// An earlier task may have a later time, if a clock was set back.
			hasServedSince := func(next *task) bool { return next.rec.Id > t.rec.Id && next.rec.ReadyAt > t.rec.StopAt }
			hasMadeWay := t.rec.Keeps != "" && t.rec.LaunchedAt != 0 && !slices.ContainsFunc(s.ended, hasServedSince)
			if hasMadeWay || t.hasCrashedInDeploy() {
				j.displaced = append(j.displaced, t)
			}
		}
	}
}

// updateKept tells placement which places a service still keeps.
func (sv *services) updateKept(j *job) {
	if j.displaced == nil {
		sv.loadKept(j)
	}
	var all []placement.Kept
	j.displaced = slices.DeleteFunc(j.displaced, func(old *task) bool {
		places := sv.placesOf(old)
		all = append(all, places...)
		return places == nil
	})
	sv.placer.SetKept(j.siblings, all)
	if j.rollout != nil && len(all) > 0 {
		sv.preferDisplaced(j)
	}
}

// preferDisplaced queues the new tasks of instances that have made way ahead of the deploy's others, which would take
// their places.
func (sv *services) preferDisplaced(j *job) {
	var example *task
	isDisplaced := map[placement.Task]bool{}
	for _, old := range j.displaced {
		if t := j.slot(old.rec.Instance).onGen(j.target().class.gen); t != nil && t.Queued() && !t.isPinned() {
			example = t
			isDisplaced[t] = true
		}
	}
	if example != nil {
		sv.placer.Prefer(example, func(t placement.Task) bool { return isDisplaced[t] })
	}
}

// placesOf returns the places that are kept since a task was stopped. They expire after one deadline for the deploy
// and one for its rollback.
func (sv *services) placesOf(old *task) (places []placement.Kept) {
	j, s := old.job, old.job.slot(old.rec.Instance)
	if !old.stopping() {
		return sv.placeOfCrashed(s, old)
	}
	if j.rec.Paused || j.rec.Removing || !j.rec.HasInstance(old.rec.Instance) || old.class == nil ||
		s.serving() != nil {
		return nil
	}
	if !old.live() {
		expiry := sv.countsFrom(old.rec.EndedAt) + 2*j.target().class.spec.Update.Deadline.Millis()
		if expiry <= sv.now {
			return nil
		}
		sv.touchAt(j, expiry)
	}
	next, isLaunched := j.target().class, false
	if old.wasRestarted() {
		next = cmp.Or(j.classOf(old.class.version()), next)
	}
	if t := cmp.Or(s.onGen(next.gen), s.newest()); t != nil && t.isStandby() == old.isStandby() {
		next, isLaunched = t.class, t.launched()
	}
	for _, agent := range slices.Compact([]string{old.rec.Keeps, old.rec.Agent}) {
		k := placement.Kept{Agent: agent, Instance: old.rec.Instance, Class: next.placing,
			Awaited: agent == old.rec.Keeps && !isLaunched}
		if agent == old.rec.Agent && j.rollout != nil {
			k.Rollback = old.class.placing
		}
		for _, t := range s.live {
			if t.rec.Agent == agent {
				k.Occupant, k.Stopping = t.class.placing, t.stopping()
			}
		}
		if k.Awaited || k.Rollback != nil {
			places = append(places, k)
		}
	}
	return places
}
