package core

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// resume puts the loaded reservations into placement, since their reconciliation may take several steps. Until then
// they take no new ports.
func (vs *volumes) resume() {
	slices.SortFunc(vs.storage.dirty, func(a, b *volumeSet) int { return cmp.Compare(a.key, b.key) })
	for _, set := range vs.storage.dirty {
		for v, cl := range vs.residentsOf(set) {
			vs.setResident(v, cl)
			if j := vs.quarantined.jobs[set.key]; j != nil {
				at := &record.Task{Job: set.key, Agent: v.rec.Agent, Host: v.rec.Host, Ports: v.rec.Ports}
				vs.placer.PinPorts(at, vs.isProduction(newJob(j.rec)), nil)
			}
		}
	}
}

// residentsOf yields each volume of a job with the class of the instance that it stands for, or with nil.
func (vs *volumes) residentsOf(set *volumeSet) iter.Seq2[*volume, *class] {
	type key struct {
		instance uint32
		agent    string
	}
	return func(yield func(*volume, *class) bool) {
		j, seen := vs.jobByKey[set.key], make(map[key]bool, len(set.byInstance))
		for _, v := range set.all {
			var resident *class
			if k := (key{v.rec.Instance, v.rec.Agent}); j != nil && !seen[k] {
				for cl, use := range vs.classesOf(j, v) {
					if use == useLaunched || use != useFallback && v.isNeeded() {
						resident, seen[k] = cl, true
					}
					break
				}
			}
			if !yield(v, resident) {
				return
			}
		}
	}
}

// updateResidents tells placement about the reservations of a job.
func (vs *volumes) updateResidents(set *volumeSet) {
	for v, cl := range vs.residentsOf(set) {
		vs.updateResident(v, cl)
	}
}

// updateResident records the fixed ports that a volume's instance holds and the attributes of its agent, so that the
// next leader knows them even if the agent is away. resident is nil if the volume stands for no instance.
func (vs *volumes) updateResident(v *volume, resident *class) {
	var ports []uint32
	attributes := v.rec.Attributes
	if resident != nil {
		for cl, use := range vs.classesOf(resident.job, v) {
			if use == useLaunched || !vs.keepsOnlyDisk(cl, v) {
				ports = vs.placer.AppendReservablePorts(ports, cl.placing, v.rec)
			}
		}
		slices.Sort(ports)
		ports, attributes = slices.Compact(ports), vs.placer.AttributesOf(v.rec.Agent, attributes)
	}
	if !slices.Equal(ports, v.rec.Ports) || !maps.Equal(attributes, v.rec.Attributes) {
		rec := vs.editVolume(v)
		rec.Ports, rec.Attributes = ports, attributes
	}
	vs.setResident(v, resident)
}

// updateHeadroom tells placement whether the verification of a volume would need unreserved resources.
func (s *state) updateHeadroom(v *volume) {
	rec := v.rec
	exists := !v.gone && (rec.State == volumeReady || rec.State == volumeRemoving)
	isBacked := v.isNeeded() && slices.ContainsFunc(v.set.attached(rec.Instance), (*volume).reservesCPUs)
	var next placement.BareVolume
	if exists && !isBacked {
		next = placement.BareVolume{
			ID: rec.Id, Agent: rec.Agent, Job: rec.Job, Instance: rec.Instance, IsAttached: rec.IsAttached(),
		}
	}
	s.placer.ReplaceBareVolume(v.bare, next)
	v.bare = next
}

func (v *volume) reservesCPUs() bool {
	if v.isKnown {
		return v.reserved.Spare.CPUs > 0
	}
	return v.rec.Cpus > 0
}

func (vs *volumes) setResident(v *volume, cl *class) {
	vs.updateHeadroom(v)
	v.isForRollback = cl == nil && v.isNeeded() && vs.isOnlyForRollback(v)
	var next *placement.ReservedInstance
	if cl != nil {
		var idle placement.Amounts
		isBare := vs.userOf(v) == nil
		for _, each := range v.set.attached(v.rec.Instance) {
			idle = idle.Plus(each.reserved.Spare)
			isBare = isBare && each.reserved.Spare.CPUs == 0 && each.rec.Cpus == 0
		}
		if t := vs.userOf(v); t != nil {
			idle = idle.Above(t.Class().TaskNeed())
		}
		if v.resident.Matches(cl.placing, v.rec, idle, isBare) {
			return
		}
		next = placement.NewReservedInstance(cl.placing, v.rec, idle, isBare)
	}
	if j := vs.jobByKey[v.rec.Job]; j != nil && v.resident != nil {
		j.unblock()
	}
	vs.placer.ReplaceReservation(v.resident, next)
	v.resident = next
}

// repinTasks makes the queued tasks of a job follow its volumes, and retries them.
func (vs *volumes) repinTasks(set *volumeSet, j *job) {
	repin := func(t *task) {
		if t != nil && t.Queued() && t.class.isStateful() {
			vs.placer.Repin(t)
			vs.placer.Recheck(vs.placer.PinOf(t))
		}
	}
	var agents []string
	for _, d := range j.deploys {
		agent := ""
		if v := set.anchor(d.class, 0); v != nil {
			agent = v.rec.Agent
		}
		if d.isStateful() && d.class.placing.HasQueued() && j.siblings.Launchable() > 0 {
			set.hasQueued = true
			vs.placer.Recheck(agent)
		}
		agents = append(agents, agent)
	}
	for i := 0; set.hasQueued && i < len(j.slots); i++ {
		for _, t := range j.slots[i].live {
			repin(t)
		}
	}
	if !slices.Equal(agents, set.runAgents) { // there may be very many runs
		set.runAgents = agents
		for r := j.runs.first; r != nil; r = r.next {
			repin(r.task)
		}
	}
}

// yieldOn has the reservations on a machine reconciled after a preemption there.
func (s *state) yieldOn(host string) {
	for _, r := range s.placer.ReservationsOn(host) {
		s.storage.touch(r.At.Job)
	}
}

// misplaced returns an instance that is in the wrong place but cannot move, or nil.
func (sv *services) misplaced(j *job) *api.Move {
	cl := j.target().class
	if !cl.isStateful() {
		return nil
	}
	sv.charge(len(j.slots) + sv.placer.Size()/visitsPerUnit)
	at, reason := sv.placer.Misplaced(cl.placing)
	if at == nil {
		return nil
	}
	if v := sv.storage.byJob[j.rec.Key].holder(cl, at.Instance); v != nil {
		reason += "; `perigee volume abandon " + v.rec.Id + "` places it anew, without its data"
	}
	return &api.Move{Job: j.rec.Key, Instance: int(at.Instance), Host: at.Host, Reason: validText(reason)}
}
