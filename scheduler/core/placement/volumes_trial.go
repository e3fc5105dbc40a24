package placement

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// ReservedWith returns the resources that are reserved beside a volume.
func ReservedWith(v *record.Volume) Amounts {
	return Amounts{CPUs: v.Cpus, Memory: v.Memory, Disk: v.Disk, GPUs: v.Gpus}
}

// countReservations adds the reservations of other jobs on an agent, and its bare volumes.
func (t *Trial) countReservations(a *Status) {
	if len(a.BareVolumes) > 0 {
		t.placer.bareVolumes[a.ID], t.placer.Headroom = a.BareVolumes, a.Headroom
	}
	for _, r := range a.Reservations {
		if r.At.Job != t.class.Job && r.At.Agent == a.ID {
			other := t.classOf(r.At.Job)
			other.checkedPorts, other.Production = r.class.checkedPorts, r.class.Production
			t.placer.ReplaceReservation(nil, &ReservedInstance{At: r.At, IsBare: r.IsBare, class: other})
			other.apart = r.class.apart // only now, since Status.Claims has counted it
		}
	}
}

// CountReservation adds the reservation of one of the job's instances, unless it is orphaned and cannot return.
func (t *Trial) CountReservation(v *record.Volume) {
	if v.Orphaned != "" && t.placer.ReturnObstacle(t.class, v, nil) != "" {
		return
	}
	r := NewReservedInstance(t.class, v, Amounts{}, false)
	r.At.PlacedOn = t.placer.AttributesOf(v.Agent, v.Attributes)
	r.At.Ports = t.placer.AppendReservablePorts(nil, t.class, v)
	t.placer.ReplaceReservation(nil, r)
}

// PlaceReservation chooses the agent of a new instance, and reports whether there is one. wait describes a better agent
// that it would wait for first, or is "".
func (t *Trial) PlaceReservation(instance uint32) (wait string, ok bool) {
	p, cl, c := t.placer, t.class, &t.class.volumes.choice
	for _, until := range []int64{c.timeout, -choiceOfferWait} { // the time of a trial is 0
		c.until, c.madeAt = until, until
		p.prepareRules(cl)
		if a := p.find(cl, nil); a != nil && p.exceededQuota(cl) == nil {
			t.CountReservation(&record.Volume{Job: cl.Job, Instance: instance, Agent: a.id, Host: a.host})
			t.takeMounts(a, cl.volumes.mounts)
			t.chargeQuotas(cl.need, 1)
			a.free, a.nports = a.free.Minus(cl.need), a.nports-cl.ports
			return wait, true
		}
		if c.best != nil {
			wait = cl.choiceText()
		}
	}
	return "", false
}

// Misplaced returns why the reservations would not be where the spec wants them, or "".
func (t *Trial) Misplaced() string {
	_, reason := t.placer.Misplaced(t.class)
	return reason
}

// GrowReservation reserves what an instance with some volumes lacks for a spec. It returns why the new task could not
// start there, or "". old is the instance's launched task with its spec, or nil.
func (t *Trial) GrowReservation(spec *api.Spec, volumes []*record.Volume, old *record.Task, oldSpec *api.Spec) string {
	v := volumes[0]
	a, need := t.placer.agents[v.Agent], t.class.need
	if a == nil || v.State == record.VolumeState_VOLUME_STATE_LOST {
		return "its volume " + v.Name + " " + cmp.Or(v.Trouble(), "is on "+v.Host+", which is "+noContact)
	}
	if !slices.ContainsFunc(volumes, func(v *record.Volume) bool { return v.Orphaned == "" }) {
		if rule := t.placer.ReturnObstacle(t.class, v, nil); rule != "" {
			return "it cannot return to its orphaned volume " + v.Name + ": " + rule
		}
	}
	var mounts []int64
	for _, wanted := range spec.PersistentVolumes() {
		switch i := slices.IndexFunc(volumes, func(v *record.Volume) bool { return v.Name == wanted.Name }); {
		case i < 0 && wanted.Disk == api.DiskMount:
			mounts = append(mounts, SizeOf(wanted))
		case i >= 0 && wanted.Disk == api.DiskMount:
			need = need.Above(ReservedWith(volumes[i]))
		case i >= 0:
			need = need.Above(ReservedWith(volumes[i]).Plus(Amounts{Disk: min(volumes[i].Size, SizeOf(wanted))}))
		}
	}
	stop := t.stopOf(cmp.Or(old, &record.Task{Job: v.Job, Instance: v.Instance, Agent: v.Agent, Host: v.Host}), oldSpec)
	stop.Demand = Demand{Instance: v.Instance, Agent: v.Agent, Volume: v.Name, Role: v.Role, Missing: need, IsMet: true}
	if obstacle := t.placer.StopObstacle(stop); obstacle != "" {
		return obstacle
	}
	if !t.takeMounts(a, mounts) {
		return "its volume " + v.Name + " is on " + v.Host + ", which lacks a free mount disk"
	}
	a.free = a.free.Minus(need)
	return ""
}

func (t *Trial) takeMounts(a *agent, sizes []int64) bool {
	mounts, ok := t.class.mountsOn(a, sizes)
	for _, m := range mounts {
		t.mounts[[2]string{a.host, m.Root}] = true
	}
	return ok
}
