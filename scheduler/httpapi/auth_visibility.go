package httpapi

import (
	"cmp"
	"path"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// This file decides which records a caller may see. Lists, events, history, metrics and messages all use it.
// auth_authorize.go decides which operations a caller may call.

// seesAll reports whether c may read all jobs.
func (c *caller) seesAll() bool {
	return c.unrestricted || c.reads == ReadsOpen || c.reads == ReadsAuthenticated && c.MaySomewhere(access.Viewer) ||
		c.MayCluster(access.Viewer)
}

// sees reports whether c may read a job.
func (c *caller) sees(job string) bool { return c.seesAll() || c.MayJob(access.Viewer, job) }

// forAdmission converts c for core's admission checks. It returns nil if access control is off.
func (c *caller) forAdmission() *admit.Caller {
	if c.unrestricted {
		return nil
	}
	return &admit.Caller{Principal: c.Principal, SeesAll: c.seesAll()}
}

// visibleSpec returns a spec as c may see it: with the contents of files only if c may read them in a sandbox, and with
// secrets only if c may deploy the job. Every spec in a response passes through it.
func (c *caller) visibleSpec(s api.Spec) *api.Spec {
	if s.Kind == api.KindWorkflow { // these defaults are for processes, and a deploy would reject them
		s.Stop, s.Logs = nil, nil
	}
	if !c.unrestricted && !c.MayJob(sandboxRole, s.Job) {
		s = s.WithoutFileContents()
	}
	if !c.unrestricted && !c.MayJob(access.Deployer, s.Job) {
		s = s.WithoutSecrets()
	}
	return &s
}

// seesGroup reports whether c may read all jobs of a deploy group.
func (c *caller) seesGroup(g *record.Group) bool {
	for _, m := range g.Members {
		if !c.sees(m.Job) {
			return false
		}
	}
	return true
}

// seesTeam reports whether c may see any job of a team.
func (c *caller) seesTeam(team string) bool {
	return c.seesAll() || slices.ContainsFunc(c.Grants, func(g access.Grant) bool {
		return g.Role >= access.Viewer && (g.Team == team || g.Team == access.AllTeams)
	})
}

// seesPattern reports whether c may see a job pattern: whether it is about jobs that c may read, or about all teams.
func (c *caller) seesPattern(pattern string) bool {
	team, stage, _ := api.JobKey(pattern).Split()
	coversOwnStage := stage == "*" && c.seesTeam(team)
	return team == access.AllTeams || coversOwnStage || c.sees(pattern)
}

// seesSecret reports whether c may see that a stored secret exists. Nobody may see its values.
func (c *caller) seesSecret(name string) bool {
	if parts := strings.Split(name, "/"); len(parts) == 2 {
		return c.seesTeam(parts[0])
	}
	return c.sees(name) // team/stage/name, like a job
}

// seesPool reports whether c may see a job that could use a pool.
func (c *caller) seesPool(p *record.Pool) bool {
	team, _, _ := strings.Cut(p.Name, "/")
	if len(p.Stages) == 0 {
		return c.seesTeam(team)
	}
	return slices.ContainsFunc(p.Stages, func(stage string) bool {
		return c.sees(team + "/" + stage + "/" + p.Name[len(team)+1:])
	})
}

// mayAdminister reports whether c may create and revoke tokens for a team and stages.
func (c *caller) mayAdminister(team string, stages []string) bool {
	return c.unrestricted || c.MayGrant(access.Grant{Role: access.Admin, Team: team, Stages: stages})
}

// mayOperate reports whether c may create webhooks for a team's jobs that match a pattern ("": all).
func (c *caller) mayOperate(team, jobs string) bool {
	return c.unrestricted || c.MayGrant(webhookGrant(team, jobs))
}

// webhookGrant returns the grant that a webhook requires.
func webhookGrant(team, jobs string) access.Grant {
	g := access.Grant{Role: access.Operator, Team: team}
	if stage := api.JobKey(jobs).Stage(); nameSegment().MatchString(stage) {
		g.Stages = []string{stage} // the pattern matches no other stage
	}
	return g
}

func neverAudits(_, _ string) bool { return false }

// mayAudit reports whether c may read an entry of the audit log. That requires the operator role for the job, or for
// the whole team if the entry is not about a single job.
func (c *caller) mayAudit(job, team string) bool {
	switch {
	case c.unrestricted:
		return true
	case job != "":
		return c.MayJob(access.Operator, job)
	case team == "":
		team = access.AllTeams
	}
	return c.MayGrant(access.Grant{Role: access.Operator, Team: team})
}

// seesEvent reports whether c may see an event, which requires seeing its subject. Every reader sees the agents and
// schedulers. An event that does not name the owner of its webhook or group is visible only to
// callers who see all webhooks or groups.
func (c *caller) seesEvent(e *record.Event) bool {
	kind, _, _ := strings.Cut(e.Type, ".")
	switch {
	case e.Type == api.AuditType:
		return c.mayAudit(e.Job, e.GetAudit().GetTeam())
	case e.Job != "":
		return c.sees(e.Job)
	case kind == "attention" && api.AttentionReason(e.Reason).IsForAdmins():
		return c.mayAdminister(access.AllTeams, nil)
	case kind == "deploy_group":
		return c.seesAll() ||
			len(e.About) > 0 && !slices.ContainsFunc(e.About, func(job string) bool { return !c.sees(job) })
	case kind == "secret":
		return c.seesSecret(e.Object)
	case kind == "repository":
		return c.seesRepositoryEvent(e)
	case kind == "webhook" && len(e.About) == 2:
		return c.mayOperate(e.About[0], e.About[1])
	case kind == "webhook":
		return c.mayOperate(access.AllTeams, "")
	}
	return true
}

// seesRepositoryEvent reports whether an event of a repository is meant for c.
func (c *caller) seesRepositoryEvent(e *record.Event) bool {
	a := record.AudienceOf(e)
	if c.seesAll() {
		return !a.Excerpt
	}
	return len(a.Teams) > 0 && c.MayAll(access.Viewer, a.Teams, a.Stages)
}

// seesSeries reports whether c may see a series with these labels. In clusters with many jobs, series are aggregated by
// team and stage, and eventually into a single one.
func (c *caller) seesSeries(labels []*dto.LabelPair) bool {
	value, hasTeam := map[string]string{}, false
	for _, l := range labels {
		value[l.GetName()], hasTeam = l.GetValue(), hasTeam || l.GetName() == "team"
	}
	if value["repository"] != "" { // its state may concern any of its teams
		return c.seesAll()
	}
	return !hasTeam || c.sees(cmp.Or(value["job"], value["team"]+"/"+value["stage"]+"/"))
}

// withoutPreemptor returns a stored message without the preempting task, if c may not see it.
func (c *caller) withoutPreemptor(message string) string {
	return migrate.HidePreemptor(message, c.seesTask)
}

// seesTask reports whether c may read an instance or a run, named team/stage/name/ID.
func (c *caller) seesTask(name string) bool { return c.sees(path.Dir(name)) }

var nameSegment = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// redactAttention hides the names of other teams' tasks in messages, in place.
func (c *caller) redactAttention(all []api.Attention) []api.Attention {
	for i := range all {
		all[i].Message = c.withoutPreemptor(all[i].Message)
		all[i].Diagnosis.Cause = c.withoutPreemptor(all[i].Diagnosis.Cause)
	}
	return all
}
