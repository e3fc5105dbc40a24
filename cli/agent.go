package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

func agentNoun(a *app) *cobra.Command {
	show := verb{use: "show HOST", short: "Show an agent with its tasks", args: cobra.ExactArgs(1)}
	return noun("agent", "List, show, drain and dedicate agents",
		append(maintenanceCommands(a), agentListCommand(a), show.of(selectAgentsCommand(a, true)))...)
}

func agentListCommand(a *app) *cobra.Command { return selectAgentsCommand(a, false) }

func maintenanceCommands(a *app) []*cobra.Command {
	return []*cobra.Command{
		freezeCommand(a), drainCommand(a), decommissionCommand(a), activateCommand(a), idleCommand(a),
		dedicateCommand(a), undedicateCommand(a), dedicationsCommand(a),
	}
}

// selectAgentsCommand lists agents. With details, it shows a single host with its tasks instead.
func selectAgentsCommand(a *app, details bool) *cobra.Command {
	var f agentFilter
	var watching bool
	var timeout time.Duration
	c := &cobra.Command{
		Use: "list [HOST...]", Short: "List agents", Args: cobra.ArbitraryArgs,
		Long:              "Lists agents. Name a rack as rack=r1; any other attribute works in the same way.",
		Example:           "  perigee agent list --where 'kernel != v6.1'\n  perigee agent list rack=r1 --watch",
		ValidArgsFunction: completeAgents(a),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			f.names, err = agentNames(args)
			if err != nil {
				return err
			}
			if err := f.parse(); err != nil {
				return err
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			if watching {
				return watchDrains(cmd.Context(), a.output, c, &f, timeout)
			}
			agents, err := c.Agents(cmd.Context())
			if err != nil {
				return err
			}
			selected, err := f.apply(agents)
			if err != nil {
				return err
			}
			if details && len(f.names) == 1 && !strings.Contains(f.names[0], "=") && len(selected) > 0 {
				return showAgent(cmd.Context(), a.output, c, selected[0])
			}
			emptyMsg := "No matching agents."
			if len(agents) == 0 {
				emptyMsg = "Mesos has reported no agents yet. Is it running, and may this role use its agents?"
			}
			return listAgents(a.output, selected, emptyMsg)
		},
	}
	c.Flags().StringArrayVar(&f.where, "where", nil,
		"only agents that meet a condition, such as 'kernel != v6.1'; repeat it to require several conditions")
	c.Flags().BoolVar(&f.held, "held", false, "only agents that are frozen, drained or decommissioned")
	c.Flags().BoolVarP(&watching, "watch", "w", false,
		"wait until Perigee's tasks have left the drained agents in the list")
	durationVar(c, &timeout, "timeout", 0, "stop watching after this time")
	return c
}

func listAgents(o *output, agents []api.Agent, emptyMsg string) error {
	withGPUs := slices.ContainsFunc(agents, func(g api.Agent) bool { return g.Total.GPUs > 0 })
	columns := func(all ...string) []string {
		if withGPUs {
			return all
		}
		return slices.Delete(all, 5, 6)
	}
	err := list(o, agents, emptyMsg,
		columns("HOST", "ATTRIBUTES", "CPUS", "MEMORY", "DISK", "GPUS", "TASKS", "ON OFFER", "AGENT", "NOTE"),
		func(g api.Agent) []string {
			switch {
			case g.Gone:
				return columns(g.Host, "", "", "", "", "", "", "", g.ID, "gone; "+agentNote(o, &g))
			case g.Note != "":
				return columns(g.Host, "?", "?", "?", "?", "?", fmt.Sprint(g.Tasks), "?", g.ID, agentNote(o, &g))
			}
			return columns(g.Host, formatPairs(g.Attributes), formatNumber(g.Total.CPUs), formatSize(g.Total.Memory),
				formatSize(g.Total.Disk), fmt.Sprint(g.Total.GPUs),
				fmt.Sprint(g.Tasks), formatOffered(&g), g.ID, agentNote(o, &g))
		})
	if err != nil || o.isJSON() || len(agents) == 0 {
		return err
	}
	if text := summarizeDrains(agents); text != "" {
		fmt.Fprintln(o.Err, text)
	}
	if agents[0].Note != "" {
		fmt.Fprintf(o.Err, "?: %s\n", agents[0].Note)
	}
	return nil
}

// agentNote returns the note about an agent in a list, or "".
func agentNote(o *output, g *api.Agent) string {
	state := cmp.Or(holdNote(o, g), prefixed("no new tasks: ", g.Barred), prefixed("suspect: ", g.Suspect),
		describeIdleExecutors(g))
	return joinNonEmpty("; ", state, setAsideNote(g))
}

// agentStatus is the output of -o json for one machine.
type agentStatus struct {
	api.Agent
	Running []api.Task `json:"running"`
}

// showAgent shows a machine and its tasks.
func showAgent(ctx context.Context, o *output, c *client.Client, g api.Agent) error {
	tasks, err := listTasks(ctx, c, client.TaskFilter{Agent: g.ID})
	if err != nil {
		return err
	}
	if full, err := c.Agent(ctx, g.ID); err == nil {
		g = *full
	} else if !isNotFound(err) { // a held machine may have no agent
		return err
	}
	return o.show(agentStatus{g, tasks}, func() { printAgent(o, &g, tasks) })
}

func printAgent(o *output, g *api.Agent, tasks []api.Task) {
	o.printf("%s  agent %s\n", o.paint(bold, g.Host), g.ID)
	facts := o.table()
	facts.addField("attributes", cmp.Or(formatPairs(g.Attributes), "-"))
	facts.addField("total", cmp.Or(g.Note, fmt.Sprintf("%s cpus, %s of memory, %s of disk%s",
		formatNumber(g.Total.CPUs), formatSize(g.Total.Memory), formatSize(g.Total.Disk), gpuSuffix(g.Total))))
	facts.addField("on offer", cmp.Or(formatOffered(g), "-"))
	addSetAside(facts, g)
	facts.addField("no new tasks", g.Barred)
	facts.addField("suspect", g.Suspect)
	facts.addField("no images", g.NoImages)
	for _, c := range g.Containerizers {
		facts.addField("runs images", "with the "+string(c)+" containerizer")
	}
	for _, lack := range g.Lacks {
		facts.addField("limited", "it "+lack)
	}
	if !g.Gone {
		facts.addField("artifacts", joinNonEmpty("; no overlay: ",
			cmp.Or(string(g.ArtifactMethod), "not known until a task with copy: false has started here"), g.NoOverlay))
	}
	facts.addField("state", describeHold(o, g))
	if len(g.Holds) > 1 {
		for _, h := range g.Holds {
			facts.addField("hold", describeRequest(o, h))
		}
	}
	for _, h := range g.HeldFor {
		facts.addField("claimed", cmp.Or(h.Job, "another job")+" has "+h.Holds)
	}
	facts.addField("waiting", describeIdleExecutors(g))
	if g.JoinedAt != nil {
		facts.addField("joined", o.ago(*g.JoinedAt)+" ago")
	}
	facts.print()
	o.println()
	sortTasks(tasks)
	emptyMsg := "No tasks."
	if g.Remains() != "" {
		emptyMsg = "Perigee has no tasks here."
	}
	printTasks(o, tasks, emptyMsg)
	printSection(o, g.Intruders, []string{"INTRUDER", "NOTE"}, intruderRow)
	if len(g.Reservations) > 0 {
		o.println()
		printList(o, g.Reservations, "", []string{"RESERVED FOR", "VOLUME", "STATE", "CPUS", "MEMORY", "DISK", "PORTS"},
			reservationRow)
	}
	if left := leavingTasks(g); len(left) > 0 {
		o.println()
		printList(o, left, "", []string{"YET TO LEAVE", "NOTE"}, func(t api.LeavingTask) []string {
			return []string{leavingName(t), t.Waits}
		})
	}
}

func reservationRow(r api.Reservation) []string {
	holder, state := "another job", "idle"
	if r.Job != "" {
		holder = fmt.Sprintf("%s/%d", r.Job, r.Instance)
	}
	if r.InUse {
		state = "in use"
	}
	return []string{holder, r.Volume, state, formatNumber(r.Resources.CPUs), formatSize(r.Resources.Memory),
		formatSize(r.Resources.Disk), strings.Trim(fmt.Sprint(r.Ports), "[]")}
}

// describeIdleExecutors describes idle executors that wait for another run, or returns "".
func describeIdleExecutors(g *api.Agent) string {
	if g.WaitingExecutors == 0 {
		return ""
	}
	return english.Count(g.WaitingExecutors, "executor") + " ready for another run"
}

// formatOffered describes what Mesos currently offers of an agent. It is empty while no tasks are pending.
func formatOffered(g *api.Agent) string {
	if g.Offered == (api.Resources{}) {
		return ""
	}
	return fmt.Sprintf("%s cpus, %s%s", formatNumber(g.Offered.CPUs), formatSize(g.Offered.Memory),
		gpuSuffix(g.Offered))
}

// gpuSuffix returns the GPUs to append to a list of resources, if there are any.
func gpuSuffix(r api.Resources) string {
	if r.GPUs == 0 {
		return ""
	}
	return ", " + english.Count(r.GPUs, "GPU")
}
