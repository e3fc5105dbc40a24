package placement

import "slices"

// A task verifies a volume before it is erased. If nothing but the disk is reserved, that task needs free resources, so
// all others leave headroom for it. Verifications take turns, so an agent needs that only once.

// BareVolume is a volume whose instance has no resources reserved for a task.
type BareVolume struct {
	ID, Agent, Job string
	Instance       uint32
	IsAttached     bool // its instance may return to it
}

// ReplaceBareVolume counts next in place of old. Either may be the zero value.
func (p *Placer) ReplaceBareVolume(old, next BareVolume) {
	if old == next {
		return
	}
	// Views share the lists, so these are copied.
	all := p.bareVolumes
	if next.ID != "" {
		all[next.Agent] = append(slices.Clip(all[next.Agent]), next)
	}
	all[old.Agent] = slices.DeleteFunc(slices.Clone(all[old.Agent]), func(v BareVolume) bool { return v == old })
	if len(all[old.Agent]) == 0 {
		delete(all, old.Agent)
	}
	p.Recheck(old.Agent)
}

// leavesHeadroom reports whether an agent has a volume that stays bare if a class is placed there.
func (cl *Class) leavesHeadroom(a *agent) bool {
	return slices.ContainsFunc(a.placer.bareVolumes[a.id], func(v BareVolume) bool {
		if cl.binding == nil {
			return true
		}
		isOwn := v.Job == cl.Job && v.Instance == cl.binding.Instance
		isUsed := isOwn && (v.IsAttached || cl.binding.Reattaches)
		return !isUsed && !cl.binding.IsOneOff
	})
}

// usable returns the part of an agent's free amounts that a class may take. It is negative if the headroom is short.
func (cl *Class) usable(a *agent, free Amounts) Amounts {
	if len(a.placer.bareVolumes) == 0 || !cl.leavesHeadroom(a) {
		return free
	}
	return free.Minus(cl.headroomOn(a))
}

// headroomOn returns the headroom in those resources that a class takes.
func (cl *Class) headroomOn(a *agent) (headroom Amounts) {
	if cl.need.CPUs > 0 {
		headroom.CPUs = a.placer.Headroom.CPUs
	}
	if cl.need.Memory > 0 {
		headroom.Memory = a.placer.Headroom.Memory
	}
	return headroom
}

// headroomAfterYield returns the headroom that a preemption for a class may add, by making a volume bare.
func (cl *Class) headroomAfterYield(a *agent) Amounts {
	mayYield := func(r *ReservedInstance) bool { return cl.Production && !r.class.Production }
	if !slices.ContainsFunc(a.reservations(), mayYield) || cl.leavesHeadroom(a) {
		return Amounts{}
	}
	return cl.headroomOn(a)
}
