package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

// showOneCommand returns the verb show for a noun whose objects the API only lists. It prints the object's row of
// that list, one field on each line, and then any details.
func showOneCommand[T any](
	a *app, noun, arg string, fetch func(*client.Client, context.Context) ([]T, error), name func(T) string,
	header []string, row func(T) []string, details ...func(*output, T),
) *cobra.Command {
	return &cobra.Command{
		Use: "show " + arg, Short: "Show a " + noun, Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeFirst(a, func(ctx context.Context, c *client.Client) (names []string) {
			all, _ := fetch(c, ctx) // completion cannot report errors
			for _, item := range all {
				names = append(names, name(item))
			}
			return names
		}),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			all, err := fetch(c, cmd.Context())
			if err != nil {
				return err
			}
			i := slices.IndexFunc(all, func(item T) bool { return name(item) == args[0] })
			if i < 0 {
				return exit.NotFoundf(
					"there is no %s %q: `%s list` lists them", noun, args[0], cmd.Parent().CommandPath())
			}
			return a.show(all[i], func() {
				facts := a.table()
				for column, value := range row(all[i]) {
					facts.addField(strings.ToLower(header[column]), value)
				}
				facts.print()
				for _, printDetail := range details {
					printDetail(a.output, all[i])
				}
			})
		}),
	}
}
