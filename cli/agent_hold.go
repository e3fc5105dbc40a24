package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

// holdFlags select agents and describe the hold.
type holdFlags struct {
	where                       []string
	reason                      string
	duration, deadline, timeout time.Duration
	batch                       int
	wait, detach, yes           bool
	unchecked                   bool
}

func (f *holdFlags) add(c *cobra.Command, action string) {
	c.Flags().StringArrayVar(&f.where, "where", nil,
		action+" the agents that meet a condition, such as 'kernel != v6.1'; repeat it to require several conditions")
	if action != "activate" {
		confirm.AddFlag(c, &f.yes, "do not ask for confirmation, even for most agents")
	}
}

func (f *holdFlags) request(cmd *cobra.Command, args []string) (r api.AgentsRequest, err error) {
	agents, err := agentNames(args)
	if err != nil {
		return r, err
	}
	if err := checkFor(cmd, f.duration); err != nil {
		return r, err
	}
	switch {
	case len(agents) > 0 && len(f.where) > 0:
		return r, exit.Usagef("name agents, or select them with --where, not both")
	case len(agents)+len(f.where) == 0:
		return r, exit.Usagef("name agents or racks (rack=r1), or select agents with --where")
	case cmd.Flags().Changed("deadline") && f.deadline <= 0:
		return r, exit.Usagef("--deadline %s: it must be at least 1s", api.Duration(f.deadline))
	case cmd.Flags().Changed("batch") && f.batch < 1:
		return r, exit.Usagef("--batch %d: it must be at least 1", f.batch)
	}
	return api.AgentsRequest{
		Agents:    agents,
		Where:     f.where,
		Reason:    f.reason,
		For:       api.Duration(f.duration),
		Deadline:  api.Duration(f.deadline),
		Batch:     f.batch,
		Unchecked: f.unchecked,
	}, nil
}

// agentNames returns the hosts, IDs and areas in the arguments, which may be separated by commas.
func agentNames(args []string) (names []string, err error) {
	for _, arg := range args {
		for _, name := range strings.Split(arg, ",") {
			switch name = strings.TrimSpace(name); {
			case strings.ContainsAny(name, "!<> "):
				return nil, exit.Usagef("%q is a condition: pass it as --where '%s'", arg, arg)
			case name != "":
				names = append(names, name)
			}
		}
	}
	return names, nil
}

// agentsRequest is the method of a client that freezes, drains, decommissions or activates agents.
type agentsRequest = func(
	*client.Client, context.Context, api.AgentsRequest, client.WriteOptions,
) (*api.AgentsChanged, error)

func freezeCommand(a *app) *cobra.Command {
	var f holdFlags
	c := &cobra.Command{
		Use: "freeze [HOST...]", Short: "Place no new tasks on agents",
		Long:              "Keeps new tasks away from agents. Running tasks stay.",
		Example:           "  perigee agent freeze 10.0.0.7 --reason 'odd network errors' --for 2h",
		ValidArgsFunction: completeAgents(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			_, err := holdAgents(a, cmd, c, &f, args, "frozen", (*client.Client).FreezeAgents)
			return err
		}),
	}
	f.add(c, "freeze")
	c.Flags().StringVar(&f.reason, "reason", "", "reason, shown to others")
	addForFlag(c, &f.duration, "end the freeze after this time")
	return c
}

func drainCommand(a *app) *cobra.Command {
	return drainingCommand(a, &cobra.Command{
		Use: "drain [HOST...]", Short: "Move the tasks of agents elsewhere",
		Long: `Keeps new tasks away from agents, and moves their tasks. Replacements of a service's
instances start first, and as many instances keep serving as its job wants (availability).
Runs may finish; tasks that remain at the --deadline are stopped, and runs are repeated elsewhere.

Waits until Perigee's tasks have left. It then says whether a machine can be switched off, or
what other frameworks still have there; the exit status is 0 in both cases. Press Ctrl-C to stop
waiting; the drain continues, and ` + "`perigee agent list --watch`" + ` waits again.

With --batch, the next agent is drained once an earlier one is active again.`,
		Example: "  perigee agent drain 10.0.0.7 --reason 'new kernel' --deadline 1h\n" +
			"  perigee agent drain rack=r1\n  perigee agent drain --where 'kernel != v6.1' --batch 5",
	}, "draining", (*client.Client).DrainAgents)
}

func decommissionCommand(a *app) *cobra.Command {
	return drainingCommand(a, &cobra.Command{
		Use: "decommission [HOST...]", Short: "Drain agents permanently",
		Long: `Drains agents permanently. They get no new tasks until another agent registers under their host
name. It reports when a machine can be switched off, or what other frameworks still have there.

With --batch, the next agent is drained once Perigee's tasks have left an earlier one.`,
		Example: "  perigee agent decommission --where generation=m3 --batch 10 --reason 'new hardware'",
	}, "being decommissioned", (*client.Client).DecommissionAgents)
}

// drainingCommand sets up c to apply a hold to agents and wait until Perigee's tasks have left them.
func drainingCommand(a *app, c *cobra.Command, state string, hold agentsRequest) *cobra.Command {
	var f holdFlags
	c.ValidArgsFunction = completeAgents(a)
	c.RunE = a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
		var l *drainWatch
		hosts, err := holdAgents(a, cmd, c, &f, args, state,
			func(
				c *client.Client, ctx context.Context, r api.AgentsRequest, o client.WriteOptions,
			) (_ *api.AgentsChanged, err error) {
				if f.wait && !f.detach {
					if l, err = openDrainWatch(ctx, a.output, c); err != nil {
						return nil, err
					}
				}
				return hold(c, ctx, r, o)
			})
		if l == nil {
			return err
		}
		defer l.close()
		if err != nil {
			return err
		}
		l.expect(hosts)
		l.mustStayEmpty = f.batch == 0 // batches advance when drained machines are activated
		return l.await(cmd.Context(), f.timeout)
	})
	f.add(c, c.Name())
	c.Flags().StringVar(&f.reason, "reason", "", "reason, shown to others")
	if c.Name() == "drain" {
		addForFlag(c, &f.duration, "end the drain after this time")
	}
	durationVar(c, &f.deadline, "deadline", 0, "stop the remaining tasks after this time, such as 1h")
	addUncheckedFlag(c, &f.unchecked)
	c.Flags().IntVar(&f.batch, "batch", 0, "drain at most this many agents at a time (default: all)")
	c.Flags().BoolVarP(&f.wait, "wait", "w", true, "wait until Perigee's tasks have left the agents")
	c.Flags().BoolVar(&f.detach, "detach", false, "do not wait")
	durationVar(c, &f.timeout, "timeout", 0, "stop waiting after this time; the drain continues")
	c.MarkFlagsMutuallyExclusive("wait", "detach")
	c.MarkFlagsMutuallyExclusive("detach", "timeout")
	return c
}

func activateCommand(a *app) *cobra.Command {
	var f holdFlags
	c := &cobra.Command{
		Use: "activate [HOST...]", Short: "Place new tasks on agents again",
		Long: `Ends the drains of an agent, or else its freezes, or else its decommission: activate it once
for each. For an area, such as a rack, ends only the holds that were requested for it.`,
		Example:           "  perigee agent activate 10.0.0.7\n  perigee agent activate rack=r1",
		ValidArgsFunction: completeAgents(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			_, err := holdAgents(a, cmd, c, &f, args, "active", (*client.Client).ActivateAgents)
			return err
		}),
	}
	f.add(c, "activate")
	return c
}

// confirmMajority asks for confirmation on a terminal before most agents stop getting new tasks, since a
// condition may select more agents than intended.
func confirmMajority(a *app, cmd *cobra.Command, c *client.Client, yes bool, filter agentFilter) error {
	if yes || !a.canAsk() {
		return nil
	}
	agents, err := c.Agents(cmd.Context())
	if err != nil {
		return err
	}
	if err := filter.parse(); err != nil {
		return err
	}
	chosen, err := filter.apply(agents)
	if err != nil || len(chosen) < 3 || 2*len(chosen) <= len(agents) {
		return nil // the scheduler reports an invalid selection
	}
	verb := strings.ToUpper(cmd.Name()[:1]) + cmd.Name()[1:]
	if err := a.confirm(false, fmt.Sprintf("%s %d of %d agents?", verb, len(chosen), len(agents))); err != nil {
		return err
	}
	if agents, err = c.Agents(cmd.Context()); err != nil {
		return err
	}
	current, err := filter.apply(agents)
	if err == nil && !slices.EqualFunc(chosen, current, func(x, y api.Agent) bool { return x.Host == y.Host }) {
		return confirm.ChangedMeanwhile("the matching agents")
	}
	return err
}

// maxHostsNamed is the maximum number of agents to list by name.
const maxHostsNamed = 10

// printHostStates says that machines are in a state, by name unless they are many.
func printHostStates(o *output, hosts []string, state string) {
	if len(hosts) > maxHostsNamed {
		o.printf("%s are %s.\n", english.Count(len(hosts), "agent"), state)
		return
	}
	for _, host := range hosts {
		o.printf("%s is %s.\n", host, state)
	}
}

// holdAgents changes the state of agents, prints the result, and returns their hosts.
func holdAgents(
	a *app, cmd *cobra.Command, c *client.Client, f *holdFlags, args []string, state string, hold agentsRequest,
) ([]string, error) {
	r, err := f.request(cmd, args)
	if err != nil {
		return nil, err
	}
	areas := slices.DeleteFunc(slices.Clone(r.Agents), func(name string) bool { return !strings.Contains(name, "=") })
	if cmd.Name() != "activate" {
		if err := confirmMajority(a, cmd, c, f.yes, agentFilter{names: r.Agents, where: r.Where}); err != nil {
			return nil, err
		}
	}
	changed, err := hold(c, cmd.Context(), r, client.WriteOptions{})
	if err != nil {
		return nil, err
	}
	defer a.warn(changed.Warnings...)
	if cmd.Name() == "drain" || cmd.Name() == "decommission" {
		defer a.warn(volumeWarnings(changed.Volumes)...)
	}
	return changed.Hosts, a.show(changed, func() {
		if f.batch > 0 && f.duration > 0 {
			state += fmt.Sprintf(" for %s each", api.Duration(f.duration))
		} else {
			state += untilSuffix(a.output, f.duration)
		}
		n := len(changed.Hosts)
		if inBatches := f.batch > 0 && f.batch < n; inBatches {
			a.printf("%s are %s, %d at a time.\n", english.Count(n, "agent"), state, f.batch)
		} else {
			printHostStates(a.output, changed.Hosts, state)
		}
		if len(areas) > 0 && (cmd.Name() == "freeze" || cmd.Name() == "drain") {
			a.printf("The same applies to agents that join %s later.\n", strings.Join(areas, " or "))
		}
	})
}
