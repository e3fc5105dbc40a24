package sim

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func (d *decision) wasOrphaned(v *record.Volume) bool {
	before, _ := d.previous[record.VolumeKey(v.Job, v.Id)].(*record.Volume)
	return before.GetOrphaned() != ""
}

// checkVolumeReturned checks that an instance that gets its volumes back meets the rules of one of its specs there.
func (d *decision) checkVolumeReturned(v *record.Volume) {
	others := *d.layout()
	own, broken := others.reservationOf(slot{v.Job, v.Instance}), ""
	if own == nil || slices.ContainsFunc(own.volumes, func(v *record.Volume) bool { return !d.wasOrphaned(v) }) {
		return
	}
	others.residents = slices.DeleteFunc(slices.Clone(others.residents), d.isNew) // they may have come later
	for _, spec := range own.specs {
		f := fit{layout: &others, slot: own.slot, spec: spec}
		if broken = f.returnObstacle(site{own.agent, own.agentID}); broken == "" {
			return
		}
	}
	d.c.fail("placement rules hold for a volume: %s of %s is used again on %s, but %s", v.Id, v.Job, v.Host, broken)
}
