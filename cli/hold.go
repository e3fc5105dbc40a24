package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

func holdNoun(a *app) *cobra.Command {
	create := holdCreateCommand(a)
	c := noun("hold", create.Short, holdListCommand(a), create, holdRemoveCommand(a),
		showOneCommand(a, "hold", "WORK", (*client.Client).HeldWork,
			func(h api.HeldWork) string { return string(h.Work) }, heldWorkHeader, a.heldWorkRow))
	c.Long, c.Example = create.Long, create.Example
	return c
}

func holdListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the work that is held", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			held, err := c.HeldWork(cmd.Context())
			if err != nil {
				return err
			}
			return list(a.output, held, "Nothing is held.", heldWorkHeader, a.heldWorkRow)
		}),
	}
}

func holdRemoveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "remove deploys|crons|bounces|replacements...", Short: "End a hold", Args: cobra.MinimumNArgs(1),
		ValidArgs: []string{
			string(api.WorkDeploys), string(api.WorkCrons), string(api.WorkBounces), string(api.WorkReplacements),
		},
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return resumeWork(cmd.Context(), a.output, c, worksOf(args))
		}),
	}
}

func worksOf(names []string) []api.Work {
	works := make([]api.Work, len(names))
	for i, name := range names {
		works[i] = api.Work(name)
	}
	return works
}

var heldWorkHeader = []string{"HELD", "BY", "SINCE", "UNTIL", "REASON"}

func (o *output) heldWorkRow(h api.HeldWork) []string {
	return []string{string(h.Work), h.By, o.ago(h.At) + " ago", o.optionalClock(h.Until), h.Reason}
}

func holdCreateCommand(a *app) *cobra.Command {
	var reason string
	var duration time.Duration
	c := &cobra.Command{
		Use: "create deploys|crons|bounces...", Short: "Hold new deploys, crons or bounces in the whole cluster",
		Args: cobra.MinimumNArgs(1),
		Long: `Holds work in the whole cluster, for example during an incident. Requests that
are rejected because of it give your reason. Deploys in progress, rollbacks, scaling and runs that
users start continue.

When more than a tenth of all tasks are lost at once, the scheduler replaces them slowly, because
their agents may return. The list shows this as replacements. It ends by itself, or you remove it.`,
		Example: "  perigee hold create deploys bounces --reason 'database migration' --for 2h\n" +
			"  perigee hold remove deploys",
		ValidArgs: []string{string(api.WorkDeploys), string(api.WorkCrons), string(api.WorkBounces)},
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := checkFor(cmd, duration); err != nil {
				return err
			}
			if strings.TrimSpace(reason) == "" {
				return exit.Usagef("give a --reason: everybody whose request is rejected sees it")
			}
			works := worksOf(args)
			changed, err := c.HoldWork(cmd.Context(),
				api.HoldWorkRequest{Work: works, Reason: reason, For: api.Duration(duration)}, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(changed, func() {
				a.printf("Holding %s%s.\n", joinWorkNames(works, "and"), untilSuffix(a.output, duration))
			})
		}),
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, shown to everybody whose request is rejected")
	addForFlag(c, &duration, "end it after this time")
	return c
}

func resumeWork(ctx context.Context, o *output, c *client.Client, works []api.Work) error {
	anyChanged := false
	for _, w := range works {
		changed, err := c.ResumeWork(ctx, w, client.WriteOptions{})
		if err != nil {
			return err
		}
		anyChanged = anyChanged || changed.Changed
	}
	names := joinWorkNames(works, "and")
	names = strings.ToUpper(names[:1]) + names[1:]
	return o.printResult(api.Changed{Changed: anyChanged}, anyChanged, nil, names+" are possible again.",
		names+" were not held.")
}

func joinWorkNames(works []api.Work, conjunction string) string {
	names := make([]string, len(works))
	for i, w := range works {
		names[i] = w.Named()
	}
	slices.Sort(names)
	if n := len(names); n > 1 {
		return strings.Join(names[:n-1], ", ") + " " + conjunction + " " + names[n-1]
	}
	return names[0]
}
