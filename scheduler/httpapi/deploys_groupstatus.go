package httpapi

import (
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file reports deploy groups outside their own routes: with their jobs, and for metrics.

// membershipOf returns the group that may still change a job, or nil. Like a deploy, it tells only the ID of a group
// that the caller may not see.
func membershipOf(v *engine.View, job string) *api.GroupMembership {
	for g := range v.Groups {
		if g.State.Terminal() {
			continue
		}
		if effect := groupEffect(g, g.Member(job)); effect != "" {
			return &api.GroupMembership{ID: g.Id, Effect: effect, Fleet: g.Fleet}
		}
	}
	return nil
}

// groupEffect says what an unfinished group does to a member, which may be nil. It returns "" for nothing.
func groupEffect(g *record.Group, m *record.GroupMember) string {
	isStopping := g.EndedBy == "" && slices.ContainsFunc(g.Members, func(other *record.GroupMember) bool {
		return other.SupersededBy != "" && !other.Unchanged
	})
	isForward := g.State == record.DeployState_DEPLOY_STATE_IN_PROGRESS
	switch {
	case m == nil || m.Unchanged || m.SupersededBy != "":
		return ""
	case isForward && !m.Began && isStopping:
		return "has yet to deploy this job, but a newer change of another job may stop it"
	case isForward && !m.Began:
		return "will deploy this job"
	case !m.Changed || isStopping:
		return ""
	case isForward:
		return "has changed this job, and undoes that if one of its jobs fails"
	case m.Created:
		return "is rolling back, and will remove this job"
	}
	return "is rolling back its change of this job"
}

// FailedGroupJobs returns the jobs that have failed a deploy group which still needs attention, for metrics. They may
// no longer exist.
func (s *handlerDeps) FailedGroupJobs() (jobs []string) {
	now := time.Now().UnixMilli()
	for g := range s.Scheduler.View().Groups {
		if job := group.UnresolvedFailure(g, now); job != "" && !slices.Contains(jobs, job) {
			jobs = append(jobs, job)
		}
	}
	return jobs
}
