package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

func dedicateCommand(a *app) *cobra.Command {
	var r api.DedicateRequest
	var yes bool
	c := &cobra.Command{
		Use: "dedicate HOST|ATTRIBUTE=VALUE...", Short: "Set agents aside for some jobs", Args: cobra.MinimumNArgs(1),
		Long: `Dedicates hosts, or all agents with an attribute, to the jobs that match --to. Only these jobs
start there, and only if they ask for it with ` + "`dedicated: true`" + `, or with a constraint that selects
the attribute or host. Per-agent services need not ask.

It replaces the earlier dedication of the same host or attribute. A host's own dedication replaces
those of its attributes. Name a machine that has yet to join as host=NAME.

Tasks that are already there keep running, until ` + "`perigee rebalance`" + ` or a drain moves them.`,
		Example: "  perigee agent dedicate pool=ml --to 'analytics/*/*' --to 'ops/prod/logs'\n" +
			"  perigee agent dedicate 10.0.0.7 --to 'shop/prod/db' --reason 'fast disks'",
		ValidArgsFunction: completeAgents(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if len(r.Jobs) == 0 {
				return exit.Usagef("say which jobs may run there, such as --to 'analytics/*/*'")
			}
			r.Agents = dedicationSelectors(args)
			filter := agentFilter{names: r.Agents, allowsUnknown: true}
			if err := confirmMajority(a, cmd, c, yes, filter); err != nil {
				return err
			}
			changed, err := c.DedicateAgents(cmd.Context(), r, client.WriteOptions{})
			if err != nil {
				return err
			}
			defer a.warn(changed.Warnings...)
			return a.show(changed, func() { printDedicated(a.output, r, changed.Hosts) })
		}),
	}
	c.Flags().StringSliceVar(&r.Jobs, "to", nil, "`pattern` of the jobs that may run there; repeat it for several")
	c.Flags().StringVar(&r.Reason, "reason", "", "reason, shown to others")
	confirm.AddFlag(c, &yes, "do not ask for confirmation, even for most agents")
	return c
}

func printDedicated(o *output, r api.DedicateRequest, hosts []string) {
	printHostStates(o, hosts, "dedicated to "+strings.Join(r.Jobs, ", "))
	attributes := slices.DeleteFunc(slices.Clone(r.Agents), func(name string) bool {
		attribute, _, isAttribute := strings.Cut(name, "=")
		return !isAttribute || constraint.IsHost(attribute)
	})
	if len(attributes) > 0 {
		o.printf("The dedication applies to agents that join with %s later.\n", strings.Join(attributes, " or "))
	}
}

func undedicateCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "undedicate HOST|ATTRIBUTE=VALUE...", Short: "Open dedicated agents to all jobs again",
		Args: cobra.MinimumNArgs(1),
		Long: `Ends the dedications of hosts or attributes. Name them as ` + "`perigee agent dedications`" + ` does.
For dedicated=VALUE, it also turns off the dedication that follows from that attribute.`,
		Example:           "  perigee agent undedicate pool=ml\n  perigee agent undedicate 10.0.0.7",
		ValidArgsFunction: completeAgents(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r := api.UndedicateRequest{Agents: dedicationSelectors(args)}
			changed, err := c.UndedicateAgents(cmd.Context(), r, client.WriteOptions{})
			if err != nil {
				return err
			}
			defer a.warn(changed.Warnings...)
			return a.show(changed, func() {
				named := english.List(r.Agents, maxHostsNamed)
				switch {
				case !changed.Changed:
					a.printf("Nothing to change: there is no dedication of %s.\n", named)
				case len(changed.Hosts) == 0:
					a.printf("Ended the dedication of %s.\n", named)
				default:
					printHostStates(a.output, changed.Hosts, "no longer dedicated")
				}
			})
		}),
	}
}

func dedicationsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "dedications", Short: "List which agents are dedicated to which jobs", Args: cobra.NoArgs,
		Long: "Lists the dedications of hosts and attributes, and those that follow from the attribute `dedicated`.",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			all, err := c.Dedications(cmd.Context())
			if err != nil {
				return err
			}
			return list(a.output, all, "No agents are dedicated.", []string{"AGENTS", "JOBS", "HOSTS", "BY", "REASON"},
				func(d api.Dedication) []string {
					const maxNamed = 3
					return []string{d.Agents, admittedJobs(d), english.List(d.Hosts, maxNamed),
						cmp.Or(d.By, "(attribute)"), d.Reason}
				})
		}),
	}
}

// dedicationSelectors returns the hosts, IDs and attributes in the arguments, which may be separated by commas. A value
// of the attribute `dedicated` may have commas itself.
func dedicationSelectors(args []string) (selectors []string) {
	for _, arg := range args {
		isInValue := false
		for part := range strings.SplitSeq(arg, ",") {
			switch {
			case strings.TrimSpace(part) == "":
			case isInValue && !strings.Contains(part, "="):
				selectors[len(selectors)-1] += "," + part
			default:
				selectors = append(selectors, strings.TrimSpace(part))
				isInValue = dedicatesByDefault(part)
			}
		}
	}
	return selectors
}

func dedicatesByDefault(selector string) bool {
	return strings.HasPrefix(strings.TrimSpace(selector), api.DedicatedAttribute+"=")
}

// admittedJobs lists the patterns of a dedication. The caller may see none of them.
func admittedJobs(d api.Dedication) string {
	return cmp.Or(strings.Join(d.Jobs, ", "), "other teams' jobs")
}

// setAsideNote describes for a list who has a part of an agent, or returns "".
func setAsideNote(g *api.Agent) string {
	var parts, roles []string
	for _, d := range g.Dedications {
		parts = append(parts, "dedicated to "+admittedJobs(d))
	}
	if n := len(g.Intruders); n > 0 {
		parts = append(parts, english.Count(n, "intruder"))
	}
	for _, r := range g.Roles {
		roles = append(roles, r.Role)
	}
	if g.Others != nil {
		roles = append(roles, g.Others.ReservedFor...)
	}
	parts = append(parts, prefixed("reserves for ", strings.Join(roles, ", ")))
	if g.Note == "" || g.IsDrained() { // during a failover, every agent may have anything
		parts = append(parts, g.Remains())
	}
	return joinNonEmpty("; ", parts...)
}

// addSetAside adds the dedications of an agent, its reservations and what other frameworks have there.
func addSetAside(facts *table, g *api.Agent) {
	for _, d := range g.Dedications {
		text := "to " + admittedJobs(d)
		if d.Agents != g.Host {
			text += ", through " + d.Agents
		}
		facts.addField("dedicated", text+prefixed(", by ", d.By)+prefixed(": ", d.Reason))
	}
	for _, r := range g.Roles {
		facts.addField("reserved", cpusAndMemory(r.Resources)+gpuSuffix(r.Resources)+" for the role "+r.Role)
	}
	if g.Others != nil {
		facts.addField("reserved", prefixed("for roles that Perigee does not use: ",
			strings.Join(g.Others.ReservedFor, ", ")))
	}
	facts.addField("shared", g.Remains())
}

func intruderRow(t api.Intruder) []string {
	return []string{leavingName(api.LeavingTask{Job: t.Job, Instance: t.Instance, Run: t.Run}), t.Leaves}
}
