package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func schedulerCommand(a *app) *cobra.Command {
	c := runSchedulerCommand(a)
	c.AddCommand(stepDownCommand(a), showSchedulerCommand(a), listSchedulersCommand(a))
	return c
}

func stepDownCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "step-down", Short: "Make the leader hand over to another scheduler", Args: cobra.NoArgs,
		Long: `Makes the leader hand over to another scheduler immediately. You can send this to any
scheduler. The former leader becomes a standby, and leads again if there is no other.`,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			prev, err := c.StepDown(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(prev, func() { a.printf("%s has stepped down.\n", prev.Address) })
		}),
	}
}

func showSchedulerCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the schedulers, and which one leads", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			s, err := c.Scheduler(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(s, func() { printScheduler(a.output, s) })
		}),
	}
}

func listSchedulersCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the schedulers with their versions, progress and clocks", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			all, err := c.Schedulers(cmd.Context())
			if err != nil {
				return err
			}
			return list(a.output, all, "", []string{
				"ADDRESS", "ROLE", "VERSION", "ENTRY", "BEHIND", "CLOCK", "NOTE",
			},
				func(s api.Scheduler) []string {
					lag, clock := "", ""
					if s.Lag != nil {
						lag = fmt.Sprint(*s.Lag)
					}
					if s.ClockAhead != nil {
						clock = fmt.Sprintf("%+.3fs", s.ClockAhead.Std().Seconds())
					}
					return []string{s.Address, s.Role, s.Version, fmt.Sprint(s.Index), lag, clock,
						cmp.Or(s.Unreachable, s.NotWritable)}
				})
		}),
	}
}

func printScheduler(o *output, s *api.Scheduler) {
	o.printf("%s is %s of %s, version %s, at entry %d of epoch %d",
		s.Address, s.Role, s.Cluster, s.Version, s.Index, s.Epoch)
	if s.Lag != nil {
		o.printf(", %d behind its leader", *s.Lag)
	}
	o.println()
	switch {
	case s.OlderJournal != nil:
		o.printf("There is no leader, since %s.\n", s.OlderJournal.Explain())
	case s.Leader == "":
		o.println("There is no leader now.")
	case s.Role == api.RoleStandby:
		o.printf("%s leads.\n", s.Leader)
	}
	if s.NotWritable != "" && s.Leader != "" {
		o.printf("Writes are not possible: %s.\n", s.NotWritable)
	}
	if f := s.Firehose; f != nil {
		o.printf("The firehose sends all events to %s, %d so far.\n", f.To, f.Sent)
		if problem := firehoseProblem(o, f); problem != "" {
			o.println(problem)
		}
	}
	for _, other := range s.Schedulers {
		if other != s.Leader && other != s.Address {
			o.printf("%s is a standby.\n", other)
		}
	}
}
