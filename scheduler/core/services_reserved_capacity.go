package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A task that stops before its replacement serves records the agent on which that has room. Placement keeps that place
// until the replacement is launched. During a deploy it also keeps the task's own place for a rollback, until the
// instance serves again.

// keepPlace records the agent that the stop of a task has counted on.
func (sv *services) keepPlace(old *task, agent string) {
	sv.editTask(old).HeldAgent = record.Optional(agent)
	next := old.job.slot(old.rec.Instance).newest()
	if next != nil && !next.launched() && next.class.hasDownloads() { // the stop may rely on that agent's copies
		sv.editTask(next).Home = record.Optional(agent)
	}
	place := sv.addPlace(old, agent)
	sv.placer.Keep(old.job.siblings, sv.placesOf(old.job, old.rec.Instance, place))
}

// keepPlaceFor keeps an agent for a pending task that another has yielded to, whose own replacement would take it.
func (sv *services) keepPlaceFor(pending *task, agent string) {
	j, number := pending.job, pending.rec.Instance
	place := &record.KeptPlace{Task: pending.rec.Id, Deploy: pending.rec.Deploy, Agent: agent, NextAgent: agent,
		StopAt: sv.now, EndedAt: sv.now}
	sv.recordPlace(j, number, place)
	sv.placer.Keep(j.siblings, sv.placesOf(j, number, place))
}

// addPlace adds the place of a task to the record of its instance.
func (s *state) addPlace(t *task, nextAgent string) *record.KeptPlace {
	place := &record.KeptPlace{Task: t.rec.Id, Deploy: t.rec.Deploy, Agent: t.rec.Agent, NextAgent: nextAgent,
		IsRestart: t.wasRestarted(), StopAt: t.rec.StopAt, EndedAt: t.rec.EndedAt}
	s.recordPlace(t.job, t.rec.Instance, place)
	return place
}

func (s *state) recordPlace(j *job, number uint32, place *record.KeptPlace) {
	isRepeated := func(p *record.KeptPlace) bool {
		return p.Deploy == place.Deploy && p.Agent == place.Agent && p.NextAgent == place.NextAgent
	}
	s.editInstance(j, number, func(rec *record.Instance) {
		rec.Places = append(slices.DeleteFunc(rec.Places, isRepeated), place)
	})
	if !slices.Contains(j.displaced, number) {
		j.displaced = append(j.displaced, number)
	}
}

// keepOnly drops all places of an instance but some.
func (s *state) keepOnly(j *job, number uint32, places []*record.KeptPlace) {
	if len(places) < len(j.slot(number).record().GetPlaces()) {
		s.editInstance(j, number, func(rec *record.Instance) { rec.Places = places })
	}
}

// startPlaceExpiry records the end of a task whose place may be kept.
func (s *state) startPlaceExpiry(t *task) {
	isOwn := func(p *record.KeptPlace) bool { return p.Task == t.rec.Id }
	if i := slices.IndexFunc(t.job.slot(t.rec.Instance).record().GetPlaces(), isOwn); i >= 0 {
		s.editInstance(t.job, t.rec.Instance, func(rec *record.Instance) { rec.Places[i].EndedAt = s.now })
	}
}

// keepPlaceOfCrashed keeps the place of a task that has served and failed during a deploy. On a full cluster, a pending
// task of the deploy would take it during the backoff, and might never serve.
func (s *state) keepPlaceOfCrashed(t *task) {
	if t.job.rollout != nil && t.hasServed() && t.exit() == instance.Crashed && !t.isPinned() {
		s.addPlace(t, "")
	}
}

// placeOfCrashed returns the place that is kept for the pending restart of a crashed task. restart may be nil.
func (s *state) placeOfCrashed(old *record.KeptPlace, restart *task) []placement.Kept {
	isAwaited := restart != nil && !restart.launched() && !restart.isWithheld() && !restart.isPinned()
	if !isAwaited || restart.job.rollout == nil || s.isPlaceTaken(old, restart) {
		return nil
	}
	return []placement.Kept{{Agent: old.Agent, Instance: restart.rec.Instance, Class: restart.class.placing,
		Awaited: true, WithinJob: true}}
}

// isPlaceTaken reports whether another instance has started on the agent and version of a task since that has ended.
func (s *state) isPlaceTaken(old *record.KeptPlace, restart *task) bool {
	for resident := range s.placer.Residents(old.Agent) {
		t := resident.(*task)
		isAlike := t.job == restart.job && t.class.version() == restart.class.version()
		if isAlike && t.rec.LaunchedAt >= old.EndedAt {
			return true
		}
	}
	return false
}

// updateKept tells placement which places a service still keeps.
func (sv *services) updateKept(j *job) {
	var all []placement.Kept
	j.displaced = slices.DeleteFunc(j.displaced, func(number uint32) bool {
		var needed []*record.KeptPlace
		for _, old := range j.slot(number).record().GetPlaces() {
			if places := sv.placesOf(j, number, old); places != nil {
				all = append(all, places...)
				needed = append(needed, old)
			}
		}
		sv.keepOnly(j, number, needed)
		return needed == nil
	})
	sv.placer.SetKept(j.siblings, all)
	if j.rollout != nil && len(all) > 0 {
		sv.preferDisplaced(j)
	}
}

// preferDisplaced queues the new tasks of instances that have made way ahead of the others of their versions, which
// would take their places.
func (sv *services) preferDisplaced(j *job) {
	var examples []*task // one of each class
	isDisplaced := map[placement.Task]bool{}
	for _, number := range j.displaced {
		for _, t := range j.slot(number).live {
			if !t.Queued() || t.isPinned() {
				continue
			}
			isDisplaced[t] = true
			if !slices.ContainsFunc(examples, func(other *task) bool { return other.class == t.class }) {
				examples = append(examples, t)
			}
		}
	}
	for _, example := range examples {
		sv.placer.Prefer(example, func(t placement.Task) bool { return isDisplaced[t] })
	}
}

// placesOf returns the places that are kept since a task was stopped. They expire after one deadline for the deploy
// and one for its rollback.
func (s *state) placesOf(j *job, number uint32, old *record.KeptPlace) (places []placement.Kept) {
	slot, d := j.slot(number), j.deploy(old.Deploy)
	if !j.wantsInstance(number) || d == nil || slot.serving() != nil {
		return nil
	}
	if old.NextAgent == "" {
		return s.placeOfCrashed(old, slot.onVersion(d.class.version()))
	}
	if old.EndedAt != 0 {
		expiry := s.countsFrom(old.EndedAt) + 2*j.target().class.spec.Update.Deadline.Millis()
		if expiry <= s.now {
			return nil
		}
		s.touchAt(j, expiry)
	}
	next, isLaunched := j.target().class, false
	if old.IsRestart {
		next = cmp.Or(j.classOf(d.class.version()), next)
	}
	wasWithheld := j.rec.IsWithheld(&record.Task{Deploy: old.Deploy})
	if t := cmp.Or(slot.onVersion(next.version()), slot.newest()); t != nil && t.isWithheld() == wasWithheld {
		next, isLaunched = t.class, t.launched()
	}
	if t := slot.find(func(t *task) bool { return t.rec.Id == old.Task }); t != nil && !t.launched() { // see keepPlaceFor
		next, isLaunched = t.class, false
	}
	for _, agent := range slices.Compact([]string{old.NextAgent, old.Agent}) {
		k := placement.Kept{Agent: agent, Instance: number, Class: next.placing,
			Awaited: agent == old.NextAgent && !isLaunched}
		if agent == old.Agent && j.rollout != nil {
			k.Rollback = d.class.placing
		}
		for _, t := range slot.live {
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
