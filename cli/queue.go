package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

func queueCommand(a *app) *cobra.Command {
	var f client.QueueFilter
	var memory string
	var need bool
	c := &cobra.Command{
		Use: "queue", Short: "Show pending tasks, and how many more machines would help", Args: cobra.NoArgs,
		Long: `Shows how many tasks wait and since when, by what they need and by build, and how many more
machines would start all of them within a time. It counts running tasks, their durations, and
new runs at the last hour's rate. Tasks that no new machine would help do not
count: the table says why.

Autoscalers poll --need every 30 seconds: it prints only the number of machines.`,
		Example: "  perigee queue\n  perigee queue --cpus 16 --memory 64GiB --within 10m\n  perigee queue --need",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			if memory != "" {
				if err := f.Memory.UnmarshalText([]byte(memory)); err != nil {
					return exit.Usagef("--memory: %v", err)
				}
			}
			q, err := c.Queue(cmd.Context(), f)
			if err != nil {
				return err
			}
			if need && !a.isJSON() {
				a.println(fmt.Sprint(q.Need))
				if q.Tasks > 0 && q.Helped == 0 {
					a.warn(fmt.Sprintf("%s, but more machines with %s would not help: `perigee queue` says why",
						english.Plural(q.Tasks, "task is waiting", "tasks are waiting"), cpusAndMemory(q.Machine)))
				}
				return nil
			}
			extent := paging.Extent{HasMore: q.More,
				Advice: "these are the largest; `perigee task list --state pending` lists all tasks"}
			return a.showPart(q, extent, func() { printQueue(a.output, q) })
		}),
	}
	c.Flags().Float64Var(&f.CPUs, "cpus", 0, "CPUs of a new machine; by default as the newest shared agent")
	c.Flags().StringVar(&memory, "memory", "", "memory of a new machine, such as 64GiB; likewise")
	c.Flags().StringVar(&f.Like, "like", "",
		"host name of an agent whose attributes and roles a new machine has; likewise")
	durationVar(c, &f.Within, "within", 0, "time in which the queue is to be empty; 10m by default")
	c.Flags().BoolVar(&need, "need", false, "print only how many more machines are needed")
	return c
}

func printQueue(o *output, q *api.Queue) {
	if q.Tasks == 0 {
		o.println("No tasks are waiting.")
		return
	}
	o.printf("%s, the oldest for %s. %s\n", english.Plural(q.Tasks, "task is waiting", "tasks are waiting"), q.Oldest,
		capacityAdvice(q))
	if q.Delayed > 0 {
		o.printf("%d of them %s only after a delay: after a failure, or because many tasks were lost at once.\n",
			q.Delayed, english.Verb(q.Delayed, "start"))
	}
	if q.Unreachable > 0 {
		o.printf("%s on unreachable agents may return.\n", english.Count(q.Unreachable, "task"))
	}
	printSection(o, q.Waiting, []string{"JOB", "TASKS", "OLDEST", "EACH NEEDS", "LASTS", "A NEW MACHINE"},
		func(w api.QueuedNeed) []string {
			helps := "helps"
			if !w.Helped {
				helps = "does not help: " + w.Why
			}
			lasts := ""
			if w.Lasts != 0 {
				lasts = w.Lasts.String()
			}
			needs := cpusAndMemory(w.Needs) + gpuSuffix(w.Needs)
			return []string{w.Job, fmt.Sprint(w.Tasks), w.Oldest.String(), needs, lasts, helps}
		})
	printSection(o, q.Groups, []string{"GROUP", "JOB", "TASKS", "OLDEST"}, func(g api.QueuedGroup) []string {
		return []string{g.Group, g.Job, fmt.Sprint(g.Tasks), g.Oldest.String()}
	})
}

// capacityAdvice describes whether more machines would start the pending tasks.
func capacityAdvice(q *api.Queue) string {
	machine := cpusAndMemory(q.Machine)
	if q.Helped == 0 {
		return fmt.Sprintf("More machines with %s would not help.", machine)
	}
	helped, rest := "them", ""
	if q.Helped < q.Tasks {
		helped = fmt.Sprintf("%d of them", q.Helped)
		rest = fmt.Sprintf(" More machines with %s would not help the other %d.", machine, q.Tasks-q.Helped)
	}
	if q.Need == 0 {
		return fmt.Sprintf("The cluster has enough machines to start %s within %s.%s", helped, q.Within, rest)
	}
	return fmt.Sprintf("%s with %s would start %s within %s.%s",
		english.Count(q.Need, "more machine"), machine, helped, q.Within, rest)
}

func idleCommand(a *app) *cobra.Command {
	var limit int
	var quiet bool
	c := &cobra.Command{
		Use: "idle", Short: "List agents that the cluster can spare, in the order in which to remove them",
		Args: cobra.NoArgs,
		Long: `Lists agents in the order in which to remove them: first those where nothing runs, then
those whose runs end soonest, then those whose services move. It leaves out agents that are
needed: for pending or running tasks, for new runs at the last hour's rate, and for
services that could not be placed elsewhere or are spread over their racks. It never names an
agent that is dedicated, that has a reservation for another role or a persistent volume, or on
which other frameworks may have tasks.

'perigee agent decommission HOST' then moves its tasks, and reports whether the machine
may be switched off.`,
		Example: "  perigee agent idle\n  perigee agent decommission $(perigee agent idle --quiet --limit 1)",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			idle, err := c.IdleAgents(cmd.Context(), limit)
			if err != nil {
				return err
			}
			extent := paging.Extent{HasMore: idle.More, Advice: "-n lists up to 100"}
			if quiet && !a.isJSON() {
				for _, g := range idle.Items {
					a.println(g.Host)
				}
				if !cmd.Flags().Changed("limit") { // a script that asks for one name gets nothing else
					a.noteExtent(extent)
				}
				return nil
			}
			return a.showPart(idle, extent, func() {
				printList(a.output, idle.Items, "No agent can be spared.",
					[]string{"HOST", "TASKS", "IF IT IS REMOVED"}, func(g api.IdleAgent) []string {
						return []string{g.Host, fmt.Sprint(g.Tasks), g.Summary}
					})
				if idle.Why != "" {
					a.println("The other agents must stay. " + idle.Why + ".")
				}
			})
		}),
	}
	c.Flags().IntVarP(&limit, "limit", "n", 10, "list at most this many, up to 100")
	c.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only host names")
	return c
}
