package doctor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// maxNamed limits the teams or jobs that a finding names.
const maxNamed = 5

// checkUsers checks the users of the jobs that the scheduler on this machine has.
func (d *doctor) checkUsers(ctx context.Context) []Finding {
	if !d.schedulerRunning {
		return nil
	}
	specs, err := d.fetchSpecs(ctx)
	var denied *api.Problem
	switch policy := daemon.PolicyOf(d.Config); {
	case err == nil:
		return checkUserIsolation(&policy, specs)
	case errors.As(err, &denied) && denied.Status < http.StatusInternalServerError:
		return []Finding{
			warning("set PERIGEE_TOKEN to a token that may read all jobs",
				"it is unknown whether teams share a user: %v", err),
		}
	}
	return nil // the API check reports the cause
}

// fetchSpecs returns the specs of all jobs that the token may read.
func (d *doctor) fetchSpecs(ctx context.Context) (specs []*api.Spec, err error) {
	c, err := client.New(d.url, client.WithToken(d.token))
	if err != nil {
		return nil, err
	}
	for filter := (client.JobFilter{Workflow: "none", Limit: 1000}); ; {
		page, err := c.Jobs(ctx, filter)
		if err != nil {
			return nil, err
		}
		for _, listed := range page.Items {
			job, err := c.Job(ctx, listed.Job)
			if gone := (*api.Problem)(nil); errors.As(err, &gone) && gone.Status == http.StatusNotFound {
				continue
			}
			if err != nil {
				return nil, err
			}
			if job.Spec != nil {
				specs = append(specs, job.Spec)
			}
		}
		filter.Cursor = page.Next
		if page.Next == "" {
			return specs, nil
		}
	}
}

// checkUserIsolation compares the users that deployed jobs run as. Tasks with the same user can read each other's
// secrets.
func checkUserIsolation(policy *admit.Policy, specs []*api.Spec) []Finding {
	teams, forbidden := map[string]map[string]bool{}, []string(nil) // by user
	for _, spec := range specs {
		team := api.JobKey(spec.Job).Team()
		for _, u := range admit.Units(spec) {
			if u.Spec.Kind == api.KindWorkflow {
				continue
			}
			if !policy.AllowsUser(u) {
				forbidden = append(forbidden, spec.Job)
			}
			user, _, _ := strings.Cut(policy.UserOf(u.Spec, u.Workflow), ":")
			if user == "" && u.Spec.Image != "" {
				user = "the user of their images"
			}
			user = cmp.Or(user, policy.ExecutorUser)
			if teams[user] == nil {
				teams[user] = map[string]bool{}
			}
			teams[user][team] = true
		}
	}
	var findings []Finding
	for _, user := range slices.Sorted(maps.Keys(teams)) {
		if sharing := slices.Sorted(maps.Keys(teams[user])); len(sharing) > 1 {
			findings = append(findings, warning("give each team its own user in jobs.users: see docs/operators/teams.md",
				"the teams %s run tasks as %s, so they can read each other's secrets and files",
				english.List(sharing, maxNamed), user))
		}
	}
	if forbidden = slices.Compact(forbidden); len(forbidden) > 0 {
		findings = append(findings, warning("deploy them with an allowed user; they keep running until then",
			"jobs.users does not allow the user of %s", english.List(forbidden, maxNamed)))
	}
	switch {
	case len(findings) > 0:
		return findings
	case len(policy.Users) == 0 && countTeams(teams) > 1:
		return []Finding{
			warning("tie users to teams in jobs.users: see docs/operators/teams.md",
				"no teams share a user now, but every deployer may choose any user"),
		}
	}
	return []Finding{passed("no teams share a user")}
}

func countTeams(byUser map[string]map[string]bool) int {
	distinct := map[string]bool{}
	for _, teams := range byUser {
		maps.Copy(distinct, teams)
	}
	return len(distinct)
}
