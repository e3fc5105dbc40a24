package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func quarantineCommand(a *app) *cobra.Command {
	header := []string{"NAME", "KIND", "SINCE", "REASON"}
	row := func(q api.Quarantine) []string { return []string{q.Name, string(q.Kind), a.ago(q.Since), q.Reason} }
	show := a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
		all, err := c.Quarantines(cmd.Context())
		if err != nil {
			return err
		}
		return list(a.output, all, "Nothing is quarantined.", header, row)
	})
	c := &cobra.Command{
		Use: "quarantine", Short: "List and release objects that the scheduler has quarantined",
		Long: `If working on a job, a deploy group or a repository makes the leader fail, the scheduler
quarantines it and serves everything else. Its tasks keep running, but nothing is started, stopped or
deployed for it.`,
		Example: "  perigee quarantine list\n  perigee quarantine remove etl/prod/load",
	}
	var kind string
	release := &cobra.Command{
		Use: "remove NAME", Short: "End a quarantine", Args: cobra.ExactArgs(1),
		Long: "Ends a quarantine. If its cause persists, the scheduler begins a new one.",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r := api.ReleaseRequest{Kind: api.QuarantineKind(kind), Name: args[0]}
			changed, err := c.ReleaseQuarantine(cmd.Context(), r, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(changed, func() {
				a.printf("%s is released. `perigee quarantine list` lists it again if it still fails.\n", args[0])
			})
		}),
	}
	release.Flags().StringVar(&kind, "kind", string(api.QuarantineJob), "what NAME is: job, deploy-group or repository")
	c.AddCommand(&cobra.Command{Use: "list", Short: "List what is quarantined", Args: cobra.NoArgs, RunE: show})
	c.AddCommand(showOneCommand(a, "quarantine", "NAME", (*client.Client).Quarantines,
		func(q api.Quarantine) string { return q.Name }, header, row))
	c.AddCommand(release)
	return c
}

// printQuarantines prints a line for each quarantine.
func printQuarantines(o *output, all ...api.Quarantine) {
	for _, q := range all {
		o.println(o.paint(red, fmt.Sprintf("%s is quarantined: %s; nothing starts or stops for it until `%s`",
			q.Name, q.Reason, q.Kind.ReleaseCommand(q.Name))))
	}
}
