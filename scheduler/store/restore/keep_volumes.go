package restore

import (
	"fmt"
	"maps"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// keepAttachments keeps which volumes each instance uses, and on which machines they are.
func keepAttachments(k *keeper) {
	if k.later == nil || k.LeavesVolumes {
		return
	}
	old := maps.Collect(recordsOf[*record.Volume](k.state, record.PrefixVolume))
	var changed []string
	isFilled := map[string]bool{} // by placeOf
	for key, v := range recordsOf[*record.Volume](k.later, record.PrefixVolume) {
		if v.IsLeaving() {
			continue
		}
		before := old[key]
		delete(old, key)
		if v.IsAttached() {
			isFilled[placeOf(v)] = true
			if before == nil || !before.IsAttached() || before.Host != v.Host {
				changed = append(changed, fmt.Sprintf("%s for %s on %s", v.Id, placeOf(v), v.Host))
			}
		}
		k.put(key, k.merge(before, v))
	}
	// The rest was removed since. If the backup has an instance that would get an empty volume instead, it waits.
	for key, v := range old {
		switch {
		case v.IsAttached() && !isFilled[placeOf(v)]:
		case k.later.Get(key) == nil:
			k.state.Delete(key)
		default:
			k.take(key)
		}
	}
	k.note("the attachments of volumes", changed)
}

// placeOf names the place that a volume has in its job.
func placeOf(v *record.Volume) string { return fmt.Sprintf("%s of %s/%d", v.Name, v.Job, v.Instance) }

// merge turns the later record of a volume into the restored one. before is the backup's, and may be nil.
func (k *keeper) merge(before, v *record.Volume) *record.Volume {
	// The restored job knows nothing of later tasks and deploys, and must not take their data for its own.
	v.Task, v.Openings = before.GetTask(), before.GetOpenings()
	v.Adopted = v.Adopted || before == nil && v.State != record.VolumeState_VOLUME_STATE_CREATING
	if v.IsAttached() && before != nil && before.IsAttached() {
		v.Orphaned = before.Orphaned
	}
	if v.IsAttached() && !v.AwaitsChoice() {
		v.ChosenIn = k.Incarnation
	}
	return v
}
