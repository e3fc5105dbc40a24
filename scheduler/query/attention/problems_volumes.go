package attention

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// volumeProblems returns the first problem among the volumes that a job needs.
func volumeProblems(v *engine.View, job string) (all []api.Attention) {
	v.JobVolumes(job, func(r *record.Volume) bool {
		if r.IsAttached() && r.Orphaned == "" && r.Trouble() != "" {
			all = append(all, api.Attention{Reason: api.AttentionVolumeUnavailable, Volume: r.Id,
				At:      record.OptionalTime(r.UnreachableAt),
				Message: fmt.Sprintf("volume %s of instance %d %s", r.Name, r.Instance, r.Trouble())})
		}
		return all == nil
	})
	return all
}

// reservationProblems reports a misplaced instance, and a restored job whose spec is older than one of its volumes.
func reservationProblems(v *engine.View, j *record.Job) (all []api.Attention) {
	v.JobVolumes(j.Key, func(r *record.Volume) bool {
		if r.Adopted && r.Task == "" && r.IsAttached() && r.Orphaned != "" {
			all = append(all, api.Attention{Reason: api.AttentionVolumeUnavailable, Volume: r.Id,
				Message: fmt.Sprintf("volume %s of instance %d is newer than the restored backup, and is not used, "+
					"since %s: deploy the newest spec, or run `perigee volume abandon %s`",
					r.Name, r.Instance, r.Orphaned, r.Id)})
		}
		return all == nil
	})
	if j.Misplaced != "" {
		all = append(all, api.Attention{Reason: api.AttentionMisplaced, Message: j.Misplaced})
	}
	return all
}
