package record

import (
	"cmp"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// PrefixVolume is the prefix of the keys of persistent volumes.
const PrefixVolume = "volume/"

// VolumeKey returns the key of a persistent volume.
func VolumeKey(job, id string) string { return PrefixVolume + job + "/" + id }

// IsLeaving reports whether the record is deleted once nothing is reserved for the volume.
func (v *Volume) IsLeaving() bool {
	return v.State == VolumeState_VOLUME_STATE_REMOVING || v.State == VolumeState_VOLUME_STATE_RELEASING
}

// IsAttached reports whether the volume's instance uses it whenever it needs a volume of that name.
func (v *Volume) IsAttached() bool { return !v.Abandoned && !v.IsLeaving() }

// RemovalRestored is the RemoveFailure of a volume that was being removed in a restored backup.
const RemovalRestored = "a restore has called off the removal"

// CallOffRemoval keeps a volume that was being removed, as an abandoned one. now is in Unix ms.
func (v *Volume) CallOffRemoval(reason string, now int64) {
	v.State, v.Forced = VolumeState_VOLUME_STATE_READY, false
	v.RemoveFailure, v.Orphaned = reason, "it was to be removed"
	if !v.Abandoned {
		v.Abandoned, v.AbandonedAt = true, now
	}
}

// Status returns the volume's state for users.
func (v *Volume) Status() api.VolumeState {
	switch {
	case v.IsLeaving():
		return api.VolumeRemoving
	case v.State == VolumeState_VOLUME_STATE_LOST, v.Wiped:
		return api.VolumeLost
	case v.UnreachableAt != 0:
		return api.VolumeUnreachable
	case v.State == VolumeState_VOLUME_STATE_CREATING:
		return api.VolumeCreating
	case v.Orphaned != "":
		return api.VolumeOrphaned
	}
	return api.VolumeReady
}

// Trouble returns what is wrong with the volume and what to do about it, as a predicate. It is "" if all is well.
func (v *Volume) Trouble() string {
	advice, abandon := "", "`perigee volume abandon "+v.Id+"` gives the instance an empty one"
	if v.IsAttached() && v.Orphaned == "" {
		advice = "; " + abandon
	} else if v.IsLeaving() {
		advice = "; if the machine is gone for good, run `perigee volume remove --forget " + v.Id + "`"
	}
	switch {
	case v.RemoveFailure == RemovalRestored:
		return "was not removed: " + v.RemoveFailure + ", since it may have been used after the backup; " +
			"remove it again, or run `perigee volume reattach " + v.Id + "`"
	case v.RemoveFailure != "":
		return "was not removed: " + v.RemoveFailure + "; repair that and remove it again, or use --force"
	case v.AwaitsChoice():
		return v.describeChoice()
	case v.State == VolumeState_VOLUME_STATE_LOST:
		return "is lost: the agent on " + v.Host + " no longer has it" + advice
	case v.UnreachableAt != 0 && v.IsAttached() && v.Orphaned == "":
		return "is on " + v.Host + ", which is unreachable; wait for it to return, or if it is gone for good, " + abandon
	case v.UnreachableAt != 0:
		return "is on " + v.Host + ", which is unreachable" + advice
	case v.Wiped && !v.IsLeaving():
		return "is lost: its disk on " + v.Host + " was wiped or replaced, or is not mounted" + advice
	case v.Openings.GetUnknown() != nil && !v.IsLeaving():
		return v.Openings.Unknown.API().Refusal(v.Id)
	}
	return v.Problem
}

// Condition returns the state of the volume, as a predicate.
func (v *Volume) Condition() string {
	if v.IsLeaving() && v.UnreachableAt == 0 {
		return "is being removed"
	}
	return cmp.Or(v.Trouble(), "is "+string(v.Status()))
}

// BelongsWith reports whether one task uses both volumes of a job, or did until they were abandoned.
func (v *Volume) BelongsWith(other *Volume) bool {
	if v.Instance != other.Instance || v.Agent != other.Agent || v.Abandoned != other.Abandoned || other.IsLeaving() {
		return false
	}
	return !v.Abandoned || v.AbandonedAt == other.AbandonedAt
}

// Usage returns the last measurement, or nil if there is none of the data that the volume has now.
func (v *Volume) Usage(now time.Time) *api.VolumeUsage {
	if v.MeasuredAt == 0 || v.Status() == api.VolumeLost {
		return nil
	}
	at, size := time.UnixMilli(v.MeasuredAt).UTC(), v.Size/1000*int64(api.MiB)
	return &api.VolumeUsage{
		UsedBytes: v.UsedBytes, AvailableBytes: max(min(size-v.UsedBytes, v.FreeBytes), 0), MeasuredAt: at,
		Stale: v.UnreachableAt != 0 || now.Sub(at) > 3*api.VolumeReportInterval,
	}
}
