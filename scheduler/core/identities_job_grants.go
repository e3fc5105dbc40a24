package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// GrantJob gives a job's tasks a role in a team, in place of their earlier role there. The job need not exist, so that
// its first tasks can have the role. The API has already checked whether the caller may grant it.
type GrantJob struct {
	Job, Team, Role string
	Stages          []string
}

func (GrantJob) cost() int                       { return 1 }
func (op GrantJob) subject(rq *requests) subject { return rq.grantSubject(op.Job, op.Team) }

func (op GrantJob) apply(rq *requests) (Result, *Error) { return rq.identities.grant(op, rq.actor) }

// RemoveJobGrant removes a job's role in a team.
type RemoveJobGrant struct{ Job, Team string }

func (RemoveJobGrant) cost() int                       { return 1 }
func (op RemoveJobGrant) subject(rq *requests) subject { return rq.grantSubject(op.Job, op.Team) }

func (op RemoveJobGrant) apply(rq *requests) (Result, *Error) { return rq.identities.removeGrant(op) }

// maxJobGrants limits the grants to one team's jobs, which share a record.
const maxJobGrants = 100

// grantKey identifies a grant.
type grantKey struct{ job, team string }

// findGrant returns a copy of the list that a grant belongs in, and its position there.
func (id *identities) findGrant(key grantKey) (all []*record.JobGrant, i int, found bool) {
	all = slices.Clone(id.grants[api.JobKey(key.job).Team()].GetGrants())
	i, found = slices.BinarySearchFunc(all, key, func(g *record.JobGrant, key grantKey) int {
		return cmp.Or(cmp.Compare(g.Job, key.job), cmp.Compare(g.Team, key.team))
	})
	return all, i, found
}

func (id *identities) storeGrants(team string, all []*record.JobGrant) Result {
	if len(all) == 0 {
		delete(id.grants, team)
		id.delete(record.JobGrantsKey(team))
	} else {
		id.grants[team] = &record.JobGrants{Team: team, Grants: all}
		id.put(record.JobGrantsKey(team), id.grants[team])
	}
	return Result{Changed: true}
}

func (id *identities) grant(op GrantJob, actor string) (Result, *Error) {
	owner := api.JobKey(op.Job).Team()
	g := &record.JobGrant{
		Job: op.Job, Team: op.Team, Role: op.Role, Stages: op.Stages, CreatedAt: id.now, CreatedBy: actor,
	}
	all, i, found := id.findGrant(grantKey{op.Job, op.Team})
	switch j := id.jobByKey[op.Job]; {
	case j != nil && j.kind() == api.KindWorkflow:
		return Result{}, conflict("%s is a workflow, and each of its tasks has its own identity: grant the role to %s",
			op.Job, api.PartKey(op.Job, "TASK"))
	case found && all[i].Role == g.Role && slices.Equal(all[i].Stages, g.Stages):
		return Result{}, nil
	case found:
		all[i] = g
	case len(all) >= maxJobGrants:
		return Result{}, conflict("the jobs of %s already have %d grants, which is the limit: remove unused ones",
			owner, maxJobGrants)
	default:
		all = slices.Insert(all, i, g)
	}
	return id.storeGrants(owner, all), nil
}

func (id *identities) removeGrant(op RemoveJobGrant) (Result, *Error) {
	all, i, found := id.findGrant(grantKey{op.Job, op.Team})
	if !found {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf("%s has no role in team %s", op.Job, op.Team)}
	}
	return id.storeGrants(api.JobKey(op.Job).Team(), slices.Delete(all, i, i+1)), nil
}

func (rq *requests) grantSubject(job, team string) subject {
	return subject{
		object: job, team: func(string) string { return team },
		fields: func(string) []auditField { return rq.identities.grantFields(grantKey{job, team}) },
	}
}

// grantFields returns a grant for the audit log, nil if there is none.
func (id *identities) grantFields(key grantKey) []auditField {
	all, i, found := id.findGrant(key)
	if !found {
		return nil
	}
	return []auditField{
		{"team", key.team}, {"role", all[i].Role}, {"stages", truncateAudit(strings.Join(all[i].Stages, ","))},
	}
}
