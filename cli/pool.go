package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

const allStages = "*"

func poolCommand(a *app) *cobra.Command {
	var team string
	listPools := &cobra.Command{
		Use: "list", Short: "List pools", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			pools, err := fetchPools(c, cmd.Context())
			if err != nil {
				return err
			}
			pools = slices.DeleteFunc(pools, func(p api.Pool) bool {
				return team != "" && !strings.HasPrefix(p.Name, team+"/")
			})
			return list(a.output, pools, "There are no pools. `perigee pool set TEAM/NAME SLOTS` creates one.",
				poolHeader, poolRow)
		}),
	}
	listPools.Flags().StringVar(&team, "team", "", "only this team")
	c := noun("pool", "Limit how many workflow tasks use a shared resource", listPools,
		showOneCommand(a, "pool", "TEAM/NAME", fetchPools, func(p api.Pool) string { return p.Name },
			poolHeader, poolRow, printPoolHolders))
	c.Example = "  perigee pool list\n  perigee pool set growth/warehouse 4 --stages prod"
	var stages []string
	set := &cobra.Command{
		Use: "set TEAM/NAME SLOTS", Short: "Create a pool, or change its size", Args: cobra.ExactArgs(2),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			slots, err := strconv.Atoi(args[1])
			if err != nil {
				return exit.Usagef("%q is not a number of slots", args[1])
			}
			request := api.PoolRequest{Slots: slots}
			if slices.Equal(stages, []string{allStages}) {
				request.Stages = &[]string{}
			} else if len(stages) > 0 {
				request.Stages = &stages
			}
			changed, err := c.SetPool(cmd.Context(), args[0], request, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(changed, func() { a.printf("Pool %s has %s.\n", args[0], english.Count(slots, "slot")) })
		}),
	}
	set.Flags().StringSliceVar(&stages, "stages", nil,
		"stages whose workflows may use the pool, or * for all (default: as before)")
	c.AddCommand(set, &cobra.Command{
		Use: "remove TEAM/NAME", Short: "Remove a pool that no workflow uses", Args: cobra.ExactArgs(1),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			changed, err := c.RemovePool(cmd.Context(), args[0], client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(changed, func() { a.printf("Pool %s is removed.\n", args[0]) })
		}),
	})
	return c
}

func fetchPools(c *client.Client, ctx context.Context) ([]api.Pool, error) {
	page, err := c.Pools(ctx)
	if err != nil {
		return nil, err
	}
	return page.Items, nil
}

var poolHeader = []string{"POOL", "USED", "SET BY", "STAGES"}

func poolRow(p api.Pool) []string {
	stages := allStages
	if p.Stages != nil {
		stages = strings.Join(*p.Stages, ",")
	}
	return []string{p.Name, fmt.Sprintf("%d of %d", p.Used, p.Slots), p.By, stages}
}

func printPoolHolders(o *output, p api.Pool) {
	holders := *cmp.Or(p.Holders, new([]api.PoolHolder))
	printSection(o, holders, []string{"HELD BY", "TASK", "AGE"}, func(h api.PoolHolder) []string {
		return []string{h.Part.Workflow + "/" + h.Part.Run, h.Part.Label(), o.ago(h.CreatedAt)}
	})
	if n := p.Used - len(holders); n > 0 {
		o.printf("%s not shown.\n", english.Plural(n, "holder is", "holders are"))
	}
}
