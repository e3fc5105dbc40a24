package attention

import (
	"fmt"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// OfCluster returns the problems that belong to no job, repository or deploy group.
func (s *Finder) OfCluster(v *engine.View) []api.Attention {
	return slices.Concat(s.issuerProblems(v), s.userProblems(v), suspectProblems(v), roleProblems(v), s.exposures(v))
}

func (s *Finder) exposures(v *engine.View) []api.Attention {
	if s.Exposures == nil {
		return nil
	}
	return s.Exposures(v)
}

func suspectProblems(v *engine.View) (all []api.Attention) {
	for a := range v.Agents {
		if s := a.Suspicion; s != nil {
			all = append(all, api.Attention{Reason: api.AttentionAgentSuspect, Agent: a.Id, Host: a.Host,
				At:      record.OptionalTime(s.Since),
				Message: fmt.Sprintf("%s may be broken, and is a last resort: %s", a.Host, s.Evidence),
				Diagnosis: api.Diagnosis{
					Cause:       diagnose.Detailed("The agent on `"+a.Host+"` may be broken", s.Evidence),
					Consequence: "It gets tasks only as a last resort.",
					NextStep:    "Check the machine, and drain it if it needs a repair.",
					Command:     "perigee agent show " + a.Host,
				}})
		}
	}
	return all
}

// roleProblems returns the problem that Mesos refuses further roles, if it does.
func roleProblems(v *engine.View) []api.Attention {
	const maxRolesNamed = 5
	refusal := v.Observed.RoleRefusal
	if len(refusal.Roles) == 0 {
		return nil
	}
	roles := english.Agree(len(refusal.Roles), "role ", "roles ") + english.List(refusal.Roles, maxRolesNamed)
	text := Message("Mesos has not accepted the "+roles, refusal.Reason)
	return []api.Attention{{Reason: api.AttentionRolesRefused, Message: text, Diagnosis: api.Diagnosis{
		Cause:       diagnose.Sentence(text),
		Consequence: "Tasks with such a `mesos_role` stay pending.",
		NextStep: "Allow the role in the masters' ACL `register_frameworks` or in their `--roles`, or remove it " +
			"from `mesos.roles`. The scheduler retries every 30 s.",
		Command: "perigee doctor",
	}}}
}

// issuerProblems returns the issuer's problem, if it has one.
func (s *Finder) issuerProblems(v *engine.View) []api.Attention {
	if text := s.Issuer.Status(v).Problem; text != "" {
		return []api.Attention{{Reason: api.AttentionIdentityFailing, Message: text, Diagnosis: api.Diagnosis{
			Cause:       diagnose.Sentence(text),
			Consequence: "Tasks may get no identity tokens, or other systems may reject them.",
			NextStep:    "Check the signing keys and the issuer's URL.",
			Command:     "perigee identity show",
		}}}
	}
	return nil
}

// OfRepositories returns the problems of repositories, which must already be redacted for the caller.
func OfRepositories(repositories []api.Repository) (all []api.Attention) {
	for _, r := range repositories {
		if trouble := r.Trouble(); trouble != "" {
			all = append(all, api.Attention{Reason: api.AttentionRepositoryFailing, Repository: r.Name, At: r.Since,
				Message: Message(trouble), Diagnosis: diagnoseRepository(r)})
		}
	}
	return all
}

func diagnoseRepository(r api.Repository) api.Diagnosis {
	d := api.Diagnosis{Command: "perigee repository show " + r.Name}
	problems := english.List(r.Problems, 1)
	switch {
	case r.State != api.RepositoryFailing:
		d.Cause = diagnose.Detailed("The repository is out of sync", r.Trouble())
		d.Consequence = "What runs differs from the newest commit."
		d.NextStep = "Look at the jobs that differ, and push a fix."
	case r.Failing != nil:
		d.Cause = diagnose.Detailed(fmt.Sprintf("Commit `%.8s` was rejected", r.Failing.ID), problems)
		d.Consequence = "The commit is not deployed."
		d.NextStep = "Fix the problem, and push again."
	default:
		d.Cause = diagnose.Detailed("The repository cannot be checked", problems)
		d.Consequence = "New commits are not deployed."
		d.NextStep = "Check the repository's URL and credentials."
	}
	return d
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

// OfGroups returns the unresolved failures of the deploy groups that a caller may see. It leaves out those that are
// among the known problems as the failed deploy of a job.
func OfGroups(v *engine.View, sees func(*record.Group) bool, known []api.Attention) (all []api.Attention) {
	type member struct{ group, job string }
	isKnown := map[member]bool{}
	for _, a := range known {
		if a.Reason == api.AttentionDeployFailed {
			isKnown[member{v.Deploy(a.Job, a.Deploy).GetGroup(), a.Job}] = true
		}
	}
	now := time.Now().UnixMilli()
	for g := range v.Groups {
		if job := group.UnresolvedFailure(g, now); job != "" && !isKnown[member{g.Id, job}] && sees(g) {
			all = append(all, groupProblem(g))
		}
	}
	return all
}

func groupProblem(g *record.Group) api.Attention {
	return api.Attention{Reason: api.AttentionDeployFailed, DeployGroup: g.Id, At: record.OptionalTime(g.EndedAt),
		Message: Message("the group "+group.DescribeOutcome(g.State), g.Reason), Diagnosis: diagnoseDeployGroup(g)}
}

// diagnoseDeployGroup prefers the root cause of the deploy that has failed a group.
func diagnoseDeployGroup(g *record.Group) api.Diagnosis {
	d := api.Diagnosis{Cause: diagnose.Detailed("A job of the group was not deployed", g.Reason),
		Consequence: "The group " + group.DescribeOutcome(g.State) + ".",
		NextStep:    "Fix the job that failed, and deploy the group again.",
		Command:     "perigee deploy-group show " + g.Id}
	if g.Cause != "" {
		d.Cause = g.Cause
		d = diagnose.Within("`"+g.FailedJob+"`", d)
	}
	if i := slices.IndexFunc(g.Members, (*record.GroupMember).GetRollbackFailed); i >= 0 {
		d.Consequence = "The group failed, and `" + g.Members[i].Job + "` could not be rolled back."
	}
	return d
}

func quarantineProblem(reason string, since time.Time) api.Attention {
	return api.Attention{Reason: api.AttentionQuarantined, Message: Message("quarantined", reason), At: &since,
		Diagnosis: api.Diagnosis{
			Cause:       diagnose.Detailed("The scheduler has quarantined it", reason),
			Consequence: "Nothing about it changes until it is released.",
			NextStep:    "Ask an operator to find the cause, and to release it.",
			Command:     "perigee quarantine list",
		}}
}
