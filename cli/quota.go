package cli

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

func quotaCommand(a *app) *cobra.Command {
	c := noun("quota", "Show the quotas and usage of teams",
		quotaListCommand(a), quotaShowCommand(a), quotaSetCommand(a), quotaRemoveCommand(a))
	c.Example = "  perigee quota list\n  perigee quota set web --production cpus=40,memory=200GiB --other cpus=10"
	return c
}

func quotaListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the quotas and usage of teams", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			all, err := c.Quotas(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(append([]api.Quota{}, all...), func() { printQuotas(a.output, all) })
		}),
	}
}

func quotaShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show TEAM", Short: "Show the quota and usage of a team", Args: cobra.ExactArgs(1),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			q, err := c.Quota(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.show(q, func() { printQuotas(a.output, []api.Quota{*q}) })
		}),
	}
}

func printQuotas(o *output, quotas []api.Quota) {
	if len(quotas) == 0 {
		o.println("There are no jobs yet.")
		return
	}
	t := o.table("TEAM", "STAGES", "CPUS", "MEMORY", "DISK", "GPUS", "WEIGHT", "PORTS")
	for _, q := range quotas {
		t.Add(quotaRow(q, "production", q.ProductionUsed, q.ProductionPorts, q.Production)...)
		t.Add(quotaRow(q, "others", q.OtherUsed, q.OtherPorts, q.Other)...)
	}
	t.print()
}

// quotaRow returns a table row with the usage and limit of each resource, in or outside production.
func quotaRow(q api.Quota, stages string, used api.Resources, ports int, limit *api.Allowance) []string {
	if limit == nil {
		limit = &api.Allowance{}
	}
	gpus := ""
	if used.GPUs > 0 || limit.GPUs != nil {
		gpus = formatUsage(strconv.Itoa(used.GPUs), limit.GPUs, strconv.Itoa)
	}
	return []string{q.Team, stages, formatUsage(formatNumber(used.CPUs), limit.CPUs, formatNumber),
		formatUsage(formatSize(used.Memory), limit.Memory, formatSize),
		formatUsage(formatSize(used.Disk), limit.Disk, formatSize), gpus, formatNumber(q.Weight),
		formatUsage(strconv.Itoa(ports), limit.Ports, strconv.Itoa)}
}

// formatUsage formats an amount with its limit, if there is one.
func formatUsage[T any](used string, limit *T, text func(T) string) string {
	if limit == nil {
		return used
	}
	return used + " of " + text(*limit)
}

func quotaSetCommand(a *app) *cobra.Command {
	var production, other string
	var weight float64
	c := &cobra.Command{
		Use: "set TEAM", Short: "Set the quota of a team", Args: cobra.ExactArgs(1),
		Long: `Sets what the jobs of a team may use. Each flag replaces the limits
of its stages, and leaves the others unchanged. Running tasks are not stopped, but deploys that would
exceed the quota are rejected, and runs wait until the team uses less.`,
		Example: "  perigee quota set web --production cpus=40,memory=200GiB --other cpus=10,ports=20\n" +
			"  perigee quota set web --other none\n  perigee quota set ci --weight 2",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			isSet := cmd.Flags().Changed
			if !isSet("production") && !isSet("other") && !isSet("weight") {
				return exit.Usagef(
					"name a limit, such as --production cpus=40, or a --weight; `perigee quota remove` lifts the quota")
			}
			var r api.QuotaRequest
			var err error
			if isSet("production") {
				r.Production, err = parseAllowance("--production", production)
			}
			if isSet("other") && err == nil {
				r.Other, err = parseAllowance("--other", other)
			}
			if err != nil {
				return err
			}
			if isSet("weight") {
				r.Weight = cmp.Or(weight, 1)
			}
			_, err = c.Quota(cmd.Context(), args[0])
			unknown := isNotFound(err)
			if err != nil && !unknown {
				return err
			}
			changed, err := c.UpdateQuota(cmd.Context(), args[0], r, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(changed, func() {
				a.printf("The quota of team %s is set.\n", args[0])
				if unknown {
					fmt.Fprintln(a.Err, "The team has no jobs yet.")
				}
			})
		}),
	}
	c.Flags().StringVar(&production, "production", "",
		"limits of jobs in production stages: cpus=40,memory=200GiB,disk=1TiB,gpus=4, or none")
	c.Flags().StringVar(&other, "other", "", "limits of all other jobs")
	c.Flags().Float64Var(&weight, "weight", 0, "the team's share when several teams wait; the default is 1")
	return c
}

// parseAllowance parses the limits in a flag.
func parseAllowance(flag, text string) (*api.Allowance, error) {
	if text == "none" {
		text = ""
	}
	limits, err := api.ParseAllowance(text)
	if err != nil {
		return nil, exit.Usagef("%s: %v", flag, err)
	}
	return cmp.Or(limits, &api.Allowance{}), nil
}

func quotaRemoveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "remove TEAM", Short: "Remove the quota of a team", Args: cobra.ExactArgs(1),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			changed, err := c.RemoveQuota(cmd.Context(), args[0], client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(changed, func() { a.printf("Team %s no longer has a quota.\n", args[0]) })
		}),
	}
}
