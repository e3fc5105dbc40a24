package restore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// keepAttachments keeps what has happened to volumes.
func keepAttachments(k *keeper) {
	if k.LeavesVolumes {
		return
	}
	if k.later != nil {
		keepPlaces(k)
	}
	keepOpenings(k)
}

// keepPlaces keeps which volumes each instance uses, and on which machines they are.
func keepPlaces(k *keeper) {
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

// keepOpenings keeps that another spec has been on a volume, so that the backup's does not start on its data. The
// executor would miss that if the task was of an earlier release, which left no record on the volume.
func keepOpenings(k *keeper) {
	var names []string
	for key, v := range maps.Collect(recordsOf[*record.Volume](k.state, record.PrefixVolume)) {
		replaced := recordOf[*record.Volume](k.replaced, key)
		if replaced == nil || v.IsLeaving() || core.HasLaterTask(v, replaced) {
			continue
		}
		if replaced.Openings == nil && !core.HasLaterTask(replaced, v) {
			continue
		}
		last := lastOpening(k.replaced, replaced)
		if last.Digest == "" || !wouldFollowUnknown(k.state, v, last) {
			continue
		}
		v.Openings = cmp.Or(v.Openings, &record.VolumeOpenings{})
		v.Openings.Unknown = last
		k.put(key, v)
		names = append(names, fmt.Sprintf("%s by deploy %d", placeOf(v), last.Deploy))
	}
	k.note("that other specs have opened volumes, whose instances wait for that spec or for `perigee volume accept`",
		names)
}

// lastOpening returns the spec that has last been on a volume according to a state. Without a record of the opening or
// of the task, that is taken to be the job's. The digest is "" if there is none.
func lastOpening(s *contents.State, v *record.Volume) *record.VolumeOpening {
	if unknown := v.Openings.GetUnknown(); unknown != nil {
		return unknown
	}
	started := v.Openings.GetStarted()
	for _, each := range slices.Backward(v.Openings.GetLaunched()) {
		if each.Digest == started {
			return each
		}
	}
	deploy := recordOf[*record.Job](s, record.JobKey(v.Job)).GetDeploy()
	if t := recordOf[*record.Task](s, record.TaskKey(v.Task)); t.GetJob() == v.Job { // and not a user's command
		deploy = t.Deploy
	}
	return &record.VolumeOpening{Digest: cmp.Or(started, digestOf(s, v, deploy)), Deploy: deploy}
}

// wouldFollowUnknown reports whether a state may start a spec on a volume that must not follow an opening.
func wouldFollowUnknown(s *contents.State, v *record.Volume, last *record.VolumeOpening) bool {
	known := v.Openings.Known()
	if t := recordOf[*record.Task](s, record.TaskKey(v.Task)); known.Started == "" && t.GetJob() == v.Job {
		known.Started = digestOf(s, v, t.Deploy)
	}
	job := recordOf[*record.Job](s, record.JobKey(v.Job))
	return slices.ContainsFunc([]uint32{job.GetDeploy(), job.GetStable()}, func(deploy uint32) bool {
		digest := digestOf(s, v, deploy)
		return digest != "" && !known.Allows(digest, last.API())
	})
}

func digestOf(s *contents.State, v *record.Volume, deploy uint32) string {
	return core.OpeningDigest(recordOf[*record.Deploy](s, record.DeployKey(v.Job, deploy)), v.Name)
}
