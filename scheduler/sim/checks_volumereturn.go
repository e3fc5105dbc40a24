package sim

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func (d *decision) wasOrphaned(v *record.Volume) bool {
	before, _ := d.previous[record.VolumeKey(v.Job, v.Id)].(*record.Volume)
	return before.GetOrphaned() != ""
}

// hasReturned reports whether the step brings an instance back to the agent of its volumes. One that exchanges its
// volumes for others on the same agent has never left.
func (d *decision) hasReturned(r *resident) bool {
	if !r.isReservation() || slices.ContainsFunc(r.volumes, func(v *record.Volume) bool { return !d.wasOrphaned(v) }) {
		return false
	}
	for _, before := range d.previous {
		v, _ := before.(*record.Volume)
		wasInUse := v != nil && v.IsAttached() && v.Orphaned == ""
		if wasInUse && r.slot == (slot{v.Job, v.Instance}) && v.Agent == r.agentID {
			return false
		}
	}
	return true
}

// checkVolumeReturned checks that an instance that gets its volumes back meets the rules of one of its specs there.
// If several return in one step, there must be an order in which each of them does.
func (d *decision) checkVolumeReturned(v *record.Volume) {
	others := *d.layout()
	own := others.reservationOf(slot{v.Job, v.Instance})
	if own == nil || !d.hasReturned(own) {
		return
	}
	others.residents = slices.DeleteFunc(slices.Clone(others.residents), d.isNew) // they may have come later
	mayBeLast := func(r *resident) bool { return d.hasReturned(r) && others.brokenByReturn(r) == "" }
	for !mayBeLast(own) {
		i := slices.IndexFunc(others.residents, mayBeLast)
		if i < 0 {
			d.c.fail("placement rules hold for a volume: %s of %s is used again on %s, but %s",
				v.Id, v.Job, v.Host, others.brokenByReturn(own))
		}
		others.residents = slices.Delete(others.residents, i, i+1)
	}
}

// brokenByReturn returns a rule that an instance breaks on the agent of its volumes, or "" if one of its specs fits.
func (l *layout) brokenByReturn(r *resident) (broken string) {
	for _, spec := range r.specs {
		f := fit{layout: l, slot: r.slot, spec: spec}
		broken = f.returnObstacle(site{r.agent, r.agentID})
		if broken == "" {
			break
		}
	}
	return broken
}
