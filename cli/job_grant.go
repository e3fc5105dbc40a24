package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

func jobGrantCommand(a *app) *cobra.Command {
	show := func(cmd *cobra.Command, c *client.Client, args []string) error {
		job := ""
		if len(args) > 0 {
			job = args[0]
		}
		grants, err := c.JobGrants(cmd.Context(), job)
		if err != nil {
			return err
		}
		return list(a.output, grants, "No grants. `perigee identity grant create JOB TEAM ROLE` creates one.",
			[]string{"JOB", "TEAM", "ROLE", "STAGES", "GRANTED", "BY"}, func(g api.JobGrant) []string {
				return []string{g.Job, g.Team, g.Role, strings.Join(g.Stages, " "), a.ago(g.CreatedAt), g.CreatedBy}
			})
	}
	c := &cobra.Command{
		Use: "grant", Short: "Grant jobs roles in Perigee's API",
	}
	c.AddCommand(
		&cobra.Command{Use: "list", Short: "List the roles of jobs", Args: cobra.NoArgs, RunE: a.withClient(show)},
		&cobra.Command{Use: "show JOB", Short: "Show a job's roles", Args: cobra.ExactArgs(1), RunE: a.withJob(show)},
		jobGrantCreateCommand(a), jobGrantRemoveCommand(a))
	return c
}

func jobGrantCreateCommand(a *app) *cobra.Command {
	var r api.JobGrantRequest
	c := &cobra.Command{
		Use: "create JOB TEAM ROLE", Short: "Grant a role to a job's tasks", Args: cobra.ExactArgs(3),
		Long: `Grants a role to the live tasks of a job with "identity: {api: true}", in place of its earlier
role in that team. TEAM is a team, or '*' for all. ROLE is viewer, deployer or operator.

Everyone who may deploy the job can use its roles, so a grant beyond their own needs --force.`,
		Example: "  perigee identity grant create shop/prod/autoscaler shop deployer --stage prod",
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r.Team, r.Role = args[1], args[2]
			before, err := c.JobGrants(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			resp, err := c.GrantJob(cmd.Context(), args[0], r, client.WriteOptions{})
			if err != nil {
				return err
			}
			role := describeGrant(api.Token{Team: r.Team, Role: r.Role, Stages: r.Stages})
			for _, g := range before {
				if g.Team == r.Team && resp.Changed {
					role += ", instead of " + describeGrant(api.Token{Team: g.Team, Role: g.Role, Stages: g.Stages})
				}
			}
			return a.printResult(resp, resp.Changed, nil, args[0]+" is now "+role+".", args[0]+" is already "+role+".")
		}),
	}
	namesVar(c, &r.Stages, "stage", "only in this stage; may be repeated")
	c.Flags().BoolVar(&r.Force, "force", false, "grant more than the job's deployers have")
	return c
}

func jobGrantRemoveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "remove JOB TEAM", Short: "Remove a job's role in a team", Args: cobra.ExactArgs(2),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if args[1] == "" { // the API would take the job's own team
				return exit.Usagef("TEAM is empty: `perigee identity grant show %s` lists the teams", args[0])
			}
			resp, err := c.RemoveJobGrant(cmd.Context(), args[0], args[1], client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(resp, func() { a.printf("The role of %s in team %s is removed.\n", args[0], args[1]) })
		}),
	}
}
