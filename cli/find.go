package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/paging"
)

func findCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "find WORDS", Aliases: []string{"search"}, Short: "Find jobs, tasks, runs, deploys and agents",
		Args: cobra.MinimumNArgs(1),
		Long: `Finds jobs by name, owner, label, or the build that they run, such as its Git hash; agents
by host; tasks by port or the beginning of their ID; runs by ID or group; and deploys by
message, author, link or Git hash. All words must match. The best matches come first.`,
		Example: "  perigee find checkout\n  perigee find 31744\n  perigee find ann cart",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			found, err := c.Search(cmd.Context(), strings.Join(args, " "), 0)
			if err != nil {
				return err
			}
			matches := paging.List[api.SearchResult]{Items: found.Items, HasMore: found.More, Advice: "add a word"}
			if found.HistoryProblem != "" {
				matches.Missing = []string{"the history was not searched: " + found.HistoryProblem}
			}
			return listPart(a.output, matches,
				"Nothing matches. Older records are in the history: see `perigee history --help`.",
				[]string{"KIND", "NAME", "STATE", "MATCHED", "ABOUT"}, func(r api.SearchResult) []string {
					return []string{string(r.Kind), r.Title, a.state(r.State), r.Matched, r.Detail}
				})
		}),
	}
}
