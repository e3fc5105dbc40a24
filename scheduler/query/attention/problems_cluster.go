package attention

import (
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// OfCluster returns the problems that belong to no job, repository or deploy group.
func (s *Finder) OfCluster(v *engine.View) []api.Attention {
	return slices.Concat(s.issuerProblems(v), suspectProblems(v))
}

func suspectProblems(v *engine.View) (all []api.Attention) {
	for a := range v.Agents {
		if s := a.Suspicion; s != nil {
			all = append(all, api.Attention{Reason: api.AttentionAgentSuspect, Agent: a.Id, Host: a.Host,
				At:      record.OptionalTime(s.Since),
				Message: fmt.Sprintf("%s may be broken, and is a last resort: %s", a.Host, s.Evidence)})
		}
	}
	return all
}

// issuerProblems returns the issuer's problem, if it has one.
func (s *Finder) issuerProblems(v *engine.View) []api.Attention {
	if text := s.Issuer.Status(v).Problem; text != "" {
		return []api.Attention{{Reason: api.AttentionIdentityFailing, Message: text}}
	}
	return nil
}

// OfRepositories returns the problems of repositories, which must already be redacted for the caller.
func OfRepositories(repositories []api.Repository) (all []api.Attention) {
	for _, r := range repositories {
		if trouble := r.Trouble(); trouble != "" {
			all = append(all, api.Attention{Reason: api.AttentionRepositoryFailing, Repository: r.Name, At: r.Since,
				Message: Message(trouble)})
		}
	}
	return all
}

// OfQuarantines returns the quarantines of repositories and deploy groups. OfJob reports quarantined jobs.
func OfQuarantines(quarantines []api.Quarantine) (all []api.Attention) {
	for _, q := range quarantines {
		a := quarantineProblem(q.Reason, q.Since)
		switch q.Kind {
		case api.QuarantineRepository:
			a.Repository = q.Name
		case api.QuarantineGroup:
			a.DeployGroup = q.Name
		default:
			continue
		}
		all = append(all, a)
	}
	return all
}

// OfGroups returns the unresolved failures of the deploy groups that a caller may see.
func OfGroups(v *engine.View, sees func(*record.Group) bool) (all []api.Attention) {
	now := time.Now().UnixMilli()
	for g := range v.Groups {
		if group.UnresolvedFailure(g, now) != "" && sees(g) {
			all = append(all, groupProblem(g))
		}
	}
	return all
}

func groupProblem(g *record.Group) api.Attention {
	return api.Attention{Reason: api.AttentionDeployFailed, DeployGroup: g.Id, At: record.OptionalTime(g.EndedAt),
		Message: Message("the group "+group.DescribeOutcome(g.State), g.Reason)}
}

func quarantineProblem(reason string, since time.Time) api.Attention {
	return api.Attention{Reason: api.AttentionQuarantined, Message: Message("quarantined", reason), At: &since}
}
