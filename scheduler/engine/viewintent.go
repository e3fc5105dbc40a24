package engine

import "github.com/perigee-sched/perigee/scheduler/core/intent"

// IntentRevision returns the revision that a delayed write of a job is based on. The job need not exist.
func (v *View) IntentRevision(job string) uint64 {
	return intent.Of(job, v.Job(job), v.Groups).Revision
}
