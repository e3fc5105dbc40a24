package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

func userCommand(a *app) *cobra.Command {
	c := noun("user", "Show and switch the Unix users that tasks run as", userListCommand(a), userSwitchCommand(a))
	c.Example = "  perigee user list\n  perigee user switch shop/devel"
	return c
}

func userListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the Unix users of each team and stage", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			all, err := c.UnixUsers(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(append([]api.StageUsers{}, all...), func() { printStageUsers(a.output, all) })
		}),
	}
}

func printStageUsers(o *output, all []api.StageUsers) {
	if len(all) == 0 {
		o.println("There are no jobs yet.")
		return
	}
	t := o.table("STAGE", "OWN USER", "ID", "OTHER USERS", "SHARED WITH OTHER TEAMS")
	for _, s := range all {
		name, id := "none", ""
		if s.Own != nil {
			name, id = s.Own.Name, strconv.FormatUint(uint64(s.Own.ID), 10)
		}
		t.Add(s.Stage, name, id, strings.Join(s.Others, ", "), strings.Join(s.Shared, ", "))
	}
	t.print()
}

// maxNamedStages limits the stages that a question names.
const maxNamedStages = 10

func userSwitchCommand(a *app) *cobra.Command {
	var all, yes bool
	c := &cobra.Command{
		Use: "switch [TEAM[/STAGE]...]", Short: "Give teams and stages their own Unix users",
		Long: `Switches stages that had jobs before they could get their own Unix user. The tasks
of their services are replaced within the disruption budgets, and their persistent volumes change owner.
Active runs finish with their earlier user. A switch cannot be undone.`,
		Example: "  perigee user switch shop/devel\n  perigee user switch shop search\n  perigee user switch --all",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if all == (len(args) > 0) {
				return exit.Usagef("name teams or stages, such as shop/devel, or pass --all")
			}
			known, err := c.UnixUsers(cmd.Context())
			if err != nil {
				return err
			}
			stages, err := stagesToSwitch(known, args)
			if err != nil {
				return err
			}
			if len(stages) == 0 {
				return a.show(&api.Changed{}, func() { a.printf("Nothing to change: each stage has its own user.\n") })
			}
			names := english.List(stages, maxNamedStages)
			if err := a.confirm(yes, fmt.Sprintf("Restart the services of %s with new users?", names)); err != nil {
				return err
			}
			changed, err := c.SwitchUsers(cmd.Context(), api.SwitchUsersRequest{Stages: stages}, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(changed, func() {
				a.printf("Switched %s. Services are restarting, and new runs get the new users.\n", names)
			})
		}),
	}
	c.Flags().BoolVar(&all, "all", false, "switch every stage that has no user of its own")
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	return c
}

// stagesToSwitch returns the stages without their own user that names select. No names select all.
func stagesToSwitch(known []api.StageUsers, names []string) (stages []string, err error) {
	selects := func(name string, s api.StageUsers) bool {
		return s.Stage == name || strings.HasPrefix(s.Stage, name+"/")
	}
	for _, name := range names {
		if !slices.ContainsFunc(known, func(s api.StageUsers) bool { return selects(name, s) }) {
			return nil, exit.Usagef("%q is no team or team/stage with jobs: `perigee user list` shows them", name)
		}
	}
	for _, s := range known {
		isSelected := len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return selects(name, s) })
		if isSelected && s.Own == nil {
			stages = append(stages, s.Stage)
		}
	}
	return stages, nil
}
