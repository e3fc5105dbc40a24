package restore

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// warnOfDowngrades warns that services return to the backup's version on volumes that a later version has opened. Core
// cannot prevent that, since Mesos does not know the version of a task.
func (r *restorer) warnOfDowngrades(later *contents.State) {
	const consequence = "start their old version on data that the new version may have changed"
	const advice = "If that is unsafe, use a newer backup, or copy the data before you start the schedulers"
	jobs := jobsWithVolumes(r.State)
	if len(jobs) == 0 {
		return
	}
	if later == nil {
		r.warn("services with persistent volumes that were deployed since the backup will %s. %s", consequence, advice)
		return
	}
	isUnchanged := func(job string) bool { return !wasDeployedSince(r.State, later, job) }
	if jobs = slices.DeleteFunc(jobs, isUnchanged); len(jobs) > 0 {
		r.warn("these services with persistent volumes were deployed since the backup, and will %s: %s. %s",
			consequence, strings.Join(jobs, ", "), advice)
	}
}

// jobsWithVolumes returns the jobs whose instances have persistent volumes, sorted.
func jobsWithVolumes(s *contents.State) (jobs []string) {
	for _, v := range recordsOf[*record.Volume](s, record.PrefixVolume) {
		if v.IsAttached() && v.Orphaned == "" {
			jobs = append(jobs, v.Job)
		}
	}
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// wasDeployedSince reports whether a job has another spec in a later state than in the backup, or has completed the
// backup's deploy. The instances that this had yet to reach restart on the stable version.
func wasDeployedSince(backup, later *contents.State, job string) bool {
	before := recordOf[*record.Job](backup, record.JobKey(job))
	after := recordOf[*record.Job](later, record.JobKey(job))
	isOtherSpec := func(older, newer uint32) bool {
		olderDigest := recordOf[*record.Deploy](backup, record.DeployKey(job, older)).GetDigest()
		newerDigest := recordOf[*record.Deploy](later, record.DeployKey(job, newer)).GetDigest()
		return older != 0 && newerDigest != "" && newerDigest != olderDigest
	}
	return isOtherSpec(before.GetDeploy(), after.GetDeploy()) || isOtherSpec(before.GetStable(), after.GetStable())
}
