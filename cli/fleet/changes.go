package fleet

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// ChangeSince describes how somebody has changed a job since it last got the spec with a digest. It returns "" if
// nobody has, or if none of the deploys has that spec. A failure and its automatic rollback are no such change. group
// is the job's newest, or nil.
func ChangeSince(digest string, job *api.Job, deploys []api.Deploy, group *api.DeployGroup) string {
	newestFirst := withoutRestarts(deploys)
	i := slices.IndexFunc(newestFirst, func(d api.Deploy) bool { return d.Digest == digest })
	if i < 0 {
		return ""
	}
	own := newestFirst[i]
	for _, d := range newestFirst[:i] {
		if !isGroupsRollback(d) && isInEffect(d, job) {
			return fmt.Sprintf("%s got this spec with deploy %d, and %s has changed it since, with deploy %d",
				job.Job, own.Number, cmp.Or(d.Author, "somebody"), d.Number)
		}
	}
	endedBy := own.EndedBy
	if group != nil && group.ID == own.Group {
		endedBy = cmp.Or(endedBy, group.EndedBy)
	}
	if endedBy != "" {
		return fmt.Sprintf("%s got this spec with deploy %d, which %s has undone", job.Job, own.Number, endedBy)
	}
	return ""
}

// withoutRestarts returns the deploys that have brought a spec, the newest first. A job with many deploys may keep only
// a restart of such a deploy, which then stands for it.
func withoutRestarts(deploys []api.Deploy) (newestFirst []api.Deploy) {
	hasOrigin := map[string]bool{} // by digest, since the last success of another spec
	for _, d := range slices.Backward(sortedNewestFirst(deploys)) {
		if !IsRestart(d) || !hasOrigin[d.Digest] {
			newestFirst = append(newestFirst, d)
		}
		if d.State == api.DeploySucceeded {
			clear(hasOrigin)
		}
		hasOrigin[d.Digest] = true
	}
	slices.Reverse(newestFirst)
	return newestFirst
}

func sortedNewestFirst(deploys []api.Deploy) []api.Deploy {
	return slices.SortedFunc(slices.Values(deploys), func(a, b api.Deploy) int { return cmp.Compare(b.Number, a.Number) })
}

// IsRestart reports whether a deploy brings no new spec.
func IsRestart(d api.Deploy) bool {
	return d.Kind == api.DeployOfBounce || d.Kind == api.DeployOfSecret
}

func isGroupsRollback(d api.Deploy) bool { return d.Kind == api.DeployOfRollback && d.Group != "" }

// isInEffect reports whether a deploy has changed its job, or is doing so, and has not been reversed.
func isInEffect(d api.Deploy, job *api.Job) bool {
	isReversed := d.State == api.DeployRolledBack || d.State == api.DeployCancelled
	return d.State == api.DeployInProgress || d.Number <= job.Deploy && !isReversed
}
