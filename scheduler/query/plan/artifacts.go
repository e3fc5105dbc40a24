package plan

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxSampledTasks is how many of a job's tasks are searched for one with mounted artifacts.
const maxSampledTasks = 100

// checkMountedArtifacts warns if a job's artifacts are mounted unasked: because of its resources.disk, or by an
// executor of 102349f9. Only executors know their unpacked size, so it goes by the job's tasks.
func (p *planner) checkMountedArtifacts() {
	hasChosen := slices.ContainsFunc(p.spec.Artifacts, func(a api.Artifact) bool { return a.Copy != nil })
	if hasChosen || len(p.spec.Artifacts) == 0 {
		return
	}
	limitsDisk := p.spec.Needs().Disk > 0
	isMounted, sampled := false, 0
	p.state.JobTasks(p.Job, "", func(t *record.Task) bool {
		isMounted = t.HasOverlay() && (limitsDisk || !t.State.Terminal())
		sampled++
		return !isMounted && sampled < maxSampledTasks
	})
	if isMounted && limitsDisk {
		p.warnf("tasks of this job have mounted artifacts. New ones get copies, which count toward resources.disk, " +
			"unless these would take more than a quarter of it: choose with copy: true or copy: false")
	} else if isMounted {
		p.warnf("running tasks have mounted artifacts, which cleaners of the agent's cache can delete. " +
			"Their replacements get copies, as after `perigee bounce`")
	}
}
