package admit

import (
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/strict"
)

// permittedRelations checks the jobs in near and apart. Where a task runs reveals where they do, and apart also keeps
// them off its agents. An entry that the job has already needs no permission, so that its own team can deploy it.
func permittedRelations(c *checker, u *Unit) (fields []api.ProblemField) {
	if c.Caller == nil || u.isBefore || len(u.Spec.Near)+len(u.Spec.Apart) == 0 {
		return nil
	}
	var deployed api.Spec
	if spec := c.current(u); spec != nil {
		deployed = *spec
	}
	check := func(field string, wanted, current map[string]string, role access.Role, reason string) {
		for _, pattern := range slices.Sorted(maps.Keys(wanted)) {
			grant := grantFor(role, pattern)
			if current[pattern] == wanted[pattern] || c.Caller.MayGrant(grant) ||
				role == access.Viewer && c.Caller.SeesAll {
				continue
			}
			fields = append(fields, problem(strict.Join(field, pattern), pattern, "%s, so adding it takes %s",
				reason, grant)...)
		}
	}
	check("near", u.Spec.Near, deployed.Near, access.Viewer, "reveals where these jobs run")
	check("apart", u.Spec.Apart, deployed.Apart, c.role(), "keeps these jobs off this job's agents")
	return fields
}

// grantFor returns the grant that covers all jobs that a pattern can match.
func grantFor(role access.Role, pattern string) access.Grant {
	const wildcards = `*?[\`
	team, stage, _ := api.JobKey(pattern).Split()
	switch {
	case strings.ContainsAny(team, wildcards):
		return access.Grant{Role: role, Team: access.AllTeams}
	case strings.ContainsAny(stage, wildcards):
		return access.Grant{Role: role, Team: team}
	}
	return access.Grant{Role: role, Team: team, Stages: []string{stage}}
}
