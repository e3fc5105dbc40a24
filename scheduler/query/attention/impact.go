package attention

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file reduces the problems of each job to their impact, and ranks the impacts.

// maxImpacts limits the rows of a summary. Its counts include the others.
const maxImpacts = 100

// impactLevels lists the levels, the most severe first.
var impactLevels = []api.ImpactLevel{
	api.ImpactDown, api.ImpactDegraded, api.ImpactFailedChange, api.ImpactFailedRun, api.ImpactAtRisk,
}

func impactRank(l api.ImpactLevel) int { return slices.Index(impactLevels, l) }

// JobImpact returns the impact of a job's most severe problem. problems must not be empty. The caller sets
// its field Production.
func JobImpact(r *record.Job, f *Facts, problems []api.Attention) api.Impact {
	out := api.Impact{Kind: f.Kind, More: len(problems) - 1}
	out.Wanted = WantedInstances(r, f)
	if out.Wanted > 0 {
		out.Ready = f.Tasks.Ready
	}
	for i, a := range problems {
		if level := levelOf(a, &out, f); i == 0 || impactRank(level) < impactRank(out.Level) {
			out.Level, out.Cause, out.Since = level, a, a.At
		}
	}
	out.MoreCauses = len(api.MergeByCause(problems)) - 1
	isBetweenCrashes := out.Cause.Reason == api.AttentionTasksFailing && f.afterCrashes.GetUnreadyAt() != 0
	switch {
	case f.shortage.first == 0 && isBetweenCrashes:
		out.Since = record.OptionalTime(f.afterCrashes.UnreadyAt)
	case f.shortage.first == 0:
	case out.Level == api.ImpactDown:
		out.Since = record.OptionalTime(f.shortage.last)
	case out.Level == api.ImpactDegraded:
		out.Since = record.OptionalTime(f.shortage.first)
	}
	return out
}

// levelOf returns the level of one problem of a job whose instances are counted in job.
func levelOf(a api.Attention, job *api.Impact, f *Facts) api.ImpactLevel {
	// A rollback has restored the old version, but any other failed deploy may have left instances down.
	isFailedDeploy := a.Reason == api.AttentionDeployFailed &&
		f.Latest.GetState() != record.DeployState_DEPLOY_STATE_ROLLED_BACK
	if job.Ready < job.Wanted && (explainsShortage(a) || isFailedDeploy) {
		if job.Ready+f.Tasks.surplus == 0 {
			return api.ImpactDown
		}
		return api.ImpactDegraded
	}
	switch a.Reason {
	case api.AttentionTasksFailing, api.AttentionCheckFailing:
		if f.Kind != api.KindService {
			return api.ImpactFailedRun
		}
		if f.Deploying != nil { // the old instances still serve
			return api.ImpactFailedChange
		}
		return api.ImpactDegraded
	case api.AttentionSidecarFailing, api.AttentionUnlisted, api.AttentionAgentsUncovered:
		if job.Wanted > 0 {
			return api.ImpactDegraded
		}
	case api.AttentionDeployFailed:
		return api.ImpactFailedChange
	case api.AttentionRunFailed, api.AttentionGroupFailed, api.AttentionRunMissed, api.AttentionRunBlocked,
		api.AttentionRunLate, api.AttentionTeardownFailed:
		return api.ImpactFailedRun
	default:
	}
	return api.ImpactAtRisk
}

// ClusterImpact returns the impact of a problem that belongs to no job.
func ClusterImpact(a api.Attention) api.Impact {
	out := api.Impact{Level: api.ImpactAtRisk, Since: a.At, Cause: a}
	if a.Reason == api.AttentionRepositoryFailing || a.Reason == api.AttentionDeployFailed {
		out.Level = api.ImpactFailedChange
	}
	return out
}

// RankImpacts counts the impacts of a summary, sorts them, and keeps the most urgent.
func RankImpacts(out *api.Summary) {
	counts := make([]api.ImpactCount, len(impactLevels))
	for _, impact := range out.Impacts {
		count := &counts[impactRank(impact.Level)]
		count.Level = impact.Level
		count.Total++
		if impact.Production {
			count.Production++
		}
	}
	out.ImpactCounts = slices.DeleteFunc(counts, func(c api.ImpactCount) bool { return c.Total == 0 })
	slices.SortStableFunc(out.Impacts, compareImpacts)
	out.Impacts = out.Impacts[:min(len(out.Impacts), maxImpacts)]
}

// compareImpacts orders by tier, then by level, then the newest first.
func compareImpacts(a, b api.Impact) int {
	began := func(i api.Impact) int64 {
		if i.Since == nil {
			return 0
		}
		return i.Since.UnixMilli()
	}
	return cmp.Or(cmp.Compare(impactTier(a), impactTier(b)), cmp.Compare(impactRank(a.Level), impactRank(b.Level)),
		cmp.Compare(began(b), began(a)))
}

// impactTier puts outages before all else, since failed runs can be many. Problems of the cluster itself come next.
func impactTier(i api.Impact) int {
	switch {
	case i.Level.IsOutage() && i.Production:
		return 0
	case i.Level.IsOutage():
		return 1
	case i.Cause.Job == "":
		return 2
	case i.Production:
		return 3
	}
	return 4
}
