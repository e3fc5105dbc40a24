package attention

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// volumeProblems returns the first problem among the volumes that a job needs.
func volumeProblems(v *engine.View, job string) (all []api.Attention) {
	v.JobVolumes(job, func(r *record.Volume) bool {
		if r.IsAttached() && r.Orphaned == "" && r.Trouble() != "" {
			all = append(all, api.Attention{Reason: api.AttentionVolumeUnavailable, Volume: r.Id,
				At:        record.OptionalTime(r.UnreachableAt),
				Message:   fmt.Sprintf("volume %s of instance %d %s", r.Name, r.Instance, r.Trouble()),
				Diagnosis: diagnoseVolume(r)})
		}
		return all == nil
	})
	return all
}

// diagnoseVolume returns the diagnosis for the Trouble of a volume that an instance needs.
func diagnoseVolume(r *record.Volume) api.Diagnosis {
	volume := fmt.Sprintf("volume `%s` of instance %d", r.Name, r.Instance)
	d := api.Diagnosis{Consequence: "The instance cannot start without the volume.",
		NextStep: "Repair the disk, or abandon the volume to give the instance an empty one.",
		Command:  "perigee volume show " + r.Id}
	switch {
	case r.RemoveFailure != "":
		d.Cause = diagnose.Detailed("The "+volume+" was not removed", r.RemoveFailure)
		d.Consequence, d.NextStep = "Its data is still on the agent.", "Repair that, and remove the volume again."
	case len(r.Copies) > 0:
		d.Cause = "Another machine than `" + r.Host + "` has " + volume + ", and may be an outdated clone."
		d.Consequence = "The instance waits, so that it does not serve outdated data."
		d.NextStep = "Wait for the original, or choose the machine that has the current data."
		d.Command = "perigee volume reattach " + r.Id + " --host HOST"
	case len(r.Rivals) > 0:
		d.Cause = "The restored backup does not say whether " + volume + " is still the current one."
		d.Consequence = "The instance waits, so that it does not serve outdated data."
		d.NextStep = "Reattach this volume, or `" + r.Rivals[0] + "` if that has the current data."
		d.Command = "perigee volume reattach " + r.Id
	case r.State == record.VolumeState_VOLUME_STATE_LOST:
		d.Cause = "The agent on `" + r.Host + "` no longer has " + volume + "."
	case r.UnreachableAt != 0:
		d.Cause = "Mesos has lost contact with the agent on `" + r.Host + "`."
		d.Consequence = "The " + volume + " is there, so the instance cannot move."
		d.NextStep = "Wait for the agent, or abandon the volume if the machine is gone for good."
	case r.Wiped:
		d.Cause = "The disk with " + volume + " on `" + r.Host + "` was wiped or replaced, or is not mounted."
	case r.Openings.GetUnknown() != nil:
		d.Cause = fmt.Sprintf("The %s was last opened by deploy %d, which the scheduler does not know of.",
			volume, r.Openings.Unknown.Deploy)
		d.Consequence = "The instance waits, since its version may be unable to read the data."
		d.NextStep = "Deploy that spec again, or accept the data if the job's spec can read it."
		d.Command = "perigee volume accept " + r.Id
	default:
		d.Cause = diagnose.Sentence("The " + volume + " " + r.Problem)
		d.NextStep = "Ask an operator to check the volume's agent."
	}
	return d
}

// reservationProblems reports a misplaced instance, and a restored job whose spec is older than one of its volumes.
func reservationProblems(v *engine.View, j *record.Job) (all []api.Attention) {
	v.JobVolumes(j.Key, func(r *record.Volume) bool {
		if r.Adopted && r.Task == "" && r.IsAttached() && r.Orphaned != "" {
			all = append(all, api.Attention{Reason: api.AttentionVolumeUnavailable, Volume: r.Id,
				Message: fmt.Sprintf("volume %s of instance %d is newer than the restored backup, and is not used, "+
					"since %s: deploy the newest spec, or run `perigee volume abandon %s`",
					r.Name, r.Instance, r.Orphaned, r.Id),
				Diagnosis: api.Diagnosis{
					Cause: fmt.Sprintf("The volume `%s` of instance %d is newer than the restored backup.",
						r.Name, r.Instance),
					Consequence: diagnose.Sentence("The volume is not used, since " + r.Orphaned),
					NextStep:    "Deploy the newest spec, or abandon the volume.",
					Command:     "perigee volume show " + r.Id,
				}})
		}
		return all == nil
	})
	if j.Misplaced != "" {
		all = append(all, api.Attention{Reason: api.AttentionMisplaced, Message: j.Misplaced,
			Diagnosis: api.Diagnosis{
				Cause:       diagnose.Sentence(j.Misplaced),
				Consequence: "The instance stays where its volumes are.",
				NextStep:    "Change the placement rules, or back up and abandon the volumes to move the instance.",
				Command:     "perigee volume list " + j.Key,
			}})
	}
	return all
}
