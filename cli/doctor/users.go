package doctor

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// maxNamed limits the teams or jobs that a finding names.
const maxNamed = 5

// checkUsers checks the users of the jobs that the scheduler on this machine has. Without tokens, teams are not
// separated in the first place.
func (d *doctor) checkUsers(ctx context.Context) []Finding {
	if !d.schedulerRunning || !d.Config.Access.RequiresToken() {
		return nil
	}
	c, err := d.apiClient()
	var stages []api.StageUsers
	if err == nil {
		stages, err = c.UnixUsers(ctx)
	}
	if err == nil {
		return checkUserIsolation(stages)
	}
	if denied, ok := errors.AsType[*api.Problem](err); ok && denied.Status < http.StatusInternalServerError {
		return []Finding{
			warning("set PERIGEE_TOKEN to a token that may read all jobs",
				"it is unknown whether teams share a user: %v", err),
		}
	}
	return nil // the API check reports the cause
}

func checkUserIsolation(stages []api.StageUsers) (findings []Finding) {
	var sharing, ungranted []string
	for _, s := range stages {
		if len(s.Shared) > 0 {
			sharing = append(sharing, s.Stage)
		}
		ungranted = slices.Concat(ungranted, s.Ungranted)
	}
	if len(sharing) > 0 {
		findings = append(findings, warning("run `perigee user switch --all`: see docs/operators/teams.md",
			"%s share Unix users with other teams, so they can read each other's secrets and files",
			english.List(sharing, maxNamed)))
	}
	if len(ungranted) > 0 {
		findings = append(findings, warning("add their users to jobs.granted_users, or deploy them without `user`",
			"no operator has granted the user of %s", english.List(ungranted, maxNamed)))
	}
	if len(findings) == 0 {
		return []Finding{passed("no teams share a user unasked")}
	}
	return findings
}
