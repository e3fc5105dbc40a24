package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

type listGrantsInput struct {
	ReadParams
	Job string `query:"job" maxLength:"191" doc:"Only the grants of this job, as team/stage/name"`
}

// listGrants lists the grants to the caller's jobs, and those in the teams that the caller administers.
func (s identityHandlers) listGrants(
	ctx context.Context, v *engine.View, in *listGrantsInput,
) (*opResponse[api.Page[api.JobGrant]], error) {
	items, c := []api.JobGrant{}, callerOf(ctx)
	for ofTeam := range v.AllJobGrants {
		for _, g := range ofTeam.Grants {
			isVisible := c.MayJob(access.Viewer, g.Job) || c.mayAdminister(g.Team, g.Stages)
			if isVisible && (in.Job == "" || in.Job == g.Job) {
				out := api.JobGrant{Job: g.Job, Role: g.Role, Team: g.Team, Stages: g.Stages,
					CreatedAt: millis(g.CreatedAt), CreatedBy: g.CreatedBy}
				if c.checkGrantRemoval(v, core.RemoveJobGrant{Job: g.Job, Team: g.Team}) == nil {
					out.Actions = api.Actions{"remove-job-grant"}
				}
				items = append(items, out)
			}
		}
	}
	return singlePage(items), nil
}

// grantJob grants a role to a job. That is like storing a token in the job's secrets, so it takes the permission to
// create that token.
func (s identityHandlers) grantJob(
	ctx context.Context, in *JobPath, req *api.JobGrantRequest,
) (*opResponse[api.Changed], error) {
	if _, _, _, err := api.ParseJobKey(in.key()); err != nil {
		return nil, invalidInput("path", in.key(), "%v", err)
	}
	token, err := tokenRecord(&api.TokenRequest{Team: req.Team, Role: req.Role, Stages: req.Stages}, time.Now())
	if err != nil {
		return nil, err
	}
	g := grantOf(token)
	if p := callerOf(ctx).requireGrant(access.Grant{Role: access.Admin, Team: g.Team, Stages: g.Stages}); p != nil {
		return nil, p
	}
	// Restricting the job's deploys would not be enough: deployers also control it through secrets, runs and exec.
	deployers := access.Grant{Role: access.Deployer, Team: in.Team, Stages: []string{in.Stage}}
	switch {
	case g.Role == access.Admin:
		return nil, invalidInput("body.role", req.Role,
			"would let tasks create tokens that outlive them: grant viewer, deployer or operator")
	case s.Issuer == nil:
		return nil, errNoIssuer()
	case !deployers.Covers(g) && !req.Force:
		return nil, newProblem(http.StatusConflict, "every %s controls what %s runs, and could then act as %s: "+
			"narrow the grant, or repeat this with force (--force)", deployers, in.key(), g).withKind("conflict")
	}
	return s.executeChange(ctx,
		core.GrantJob{Job: in.key(), Team: g.Team, Role: req.Role, Stages: slices.Sorted(slices.Values(g.Stages))})
}

type removeGrantInput struct {
	JobPath
	In string `query:"in" maxLength:"63" doc:"Team in which the job has the role, or *; by default the job's own"`
}

// removeGrant removes a grant for either side: an operator of the job, or an admin of the team that it has a role in.
func (s identityHandlers) removeGrant(ctx context.Context, in *removeGrantInput) (*opResponse[api.Changed], error) {
	c, op := callerOf(ctx), core.RemoveJobGrant{Job: in.key(), Team: cmp.Or(in.In, in.Team)}
	if p := c.checkGrantRemoval(s.Scheduler.View(), op); p != nil {
		return nil, p
	}
	return s.executeChange(ctx, op)
}

// leftoverGrantWarnings warns of the grants that outlive a job, or the tasks of a workflow. It does not name the roles,
// which the caller may not be allowed to see.
func leftoverGrantWarnings(v *engine.View, job string) (warnings []string) {
	for ofTeam := range v.AllJobGrants {
		for _, g := range ofTeam.Grants {
			if g.Job == job || strings.HasPrefix(g.Job, job+"--") {
				warnings = append(warnings, fmt.Sprintf("the roles of %s stay, and a new job of that name gets them: "+
					"`perigee identity grant show %[1]s` lists them, and `perigee identity grant remove %[1]s TEAM` "+
					"removes one", g.Job))
			}
		}
	}
	return slices.Compact(warnings)
}

// identityWarnings returns a plan's warnings about tokens that would not work.
func (s *handlerDeps) identityWarnings(v *engine.View, spec *api.Spec) (warnings []string) {
	hasIdentity := false
	for at, program := range spec.Programs() {
		hasIdentity = hasIdentity || program.Identity != nil
		if program.Identity != nil && program.Identity.API && s.Access != nil && len(v.JobGrants(program.Job)) == 0 {
			warnings = append(warnings, fmt.Sprintf("%sidentity.api: the job has no role yet; an admin grants one "+
				"with `perigee identity grant create %s TEAM ROLE`", at, program.Job))
		}
		if program.Identity != nil && s.Issuer != nil {
			for _, warning := range s.Issuer.CloudWarnings(program.Job, program.Identity) {
				warnings = append(warnings, at+warning)
			}
		}
	}
	if job := spec.BeforeJob(); hasIdentity && job != nil && v.Job(job.Job) == nil {
		warnings = append(warnings, "update.before has the identity "+job.Job+": grant it the roles that it needs")
	}
	if hasIdentity && s.Issuer != nil {
		if err := s.Issuer.CheckActive(v); err != nil {
			warnings = append(warnings, "new tasks will wait for their identity: "+err.Error())
		}
	}
	return warnings
}

// checkGrantRemoval requires an operator of the job, or an admin of the team in which it has the role.
func (c *caller) checkGrantRemoval(v *engine.View, op core.RemoveJobGrant) *problem {
	administers := func(g *record.JobGrant) bool { return g.Team == op.Team && c.mayAdminister(g.Team, g.Stages) }
	if c.mayAdminister(op.Team, nil) || slices.ContainsFunc(v.JobGrants(op.Job), administers) {
		return nil
	}
	return c.requireRole(access.Operator, op.Job)
}
