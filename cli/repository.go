package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

func repositoryCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "repository", Short: "Deploy jobs from Git repositories",
		Long: `Shows the Git repositories whose jobs are deployed with each commit. Operators add them to
the schedulers' configuration; see docs/users/repositories.md.`,
	}
	c.AddCommand(repositoryListCommand(a), repositoryShowCommand(a), repositoryCheckCommand(a))
	return c
}

func repositoryNames(ctx context.Context, c *client.Client) (names []string) {
	all, err := c.Repositories(ctx)
	if err != nil {
		return nil
	}
	for _, r := range all.Items {
		names = append(names, r.Name)
	}
	return names
}

func repositoryListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the repositories", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			all, err := c.Repositories(cmd.Context())
			if err != nil {
				return err
			}
			return list(a.output, all.Items,
				"No Git repositories are followed. Operators add them to the file in repositories.file.",
				[]string{"REPOSITORY", "STATE", "COMMIT", "DEPLOYED", "CHECKED", "URL", "NOTE"},
				func(r api.Repository) []string {
					note := r.Trouble()
					if len(r.Problems) > 0 {
						note = r.Problems[0]
					}
					return []string{
						r.Name, a.repositoryState(&r), shortCommit(r.Commit), a.since(r.DeployedAt),
						a.since(r.CheckedAt), r.URL, note,
					}
				})
		}),
	}
}

func repositoryShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show REPOSITORY", Short: "Show what is deployed from a repository, and what is wrong",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeFirst(a, repositoryNames),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r, err := c.Repository(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.show(r, func() { printRepository(a.output, r) })
		}),
	}
}

func repositoryCheckCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "check REPOSITORY", Short: "Deploy the newest commit of a repository now", Args: cobra.ExactArgs(1),
		Long: `Deploys the newest commit of a repository now, instead of at the next regular check. It waits
until the deploys have begun.

Exit status: 1 if the commit is rejected or one of its deploys has failed, 7 if a job or
pool was changed by hand or an orphaned job still runs on its schedule, otherwise 0.`,
		ValidArgsFunction: completeFirst(a, repositoryNames),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r, err := c.CheckRepository(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := a.show(r, func() { printRepository(a.output, r) }); err != nil {
				return err
			}
			switch {
			case r.State == api.RepositoryFailing:
				return &exit.Error{
					Code: exit.Failed, Err: errors.New("the newest commit is not deployed"), Quiet: a.isJSON(),
				}
			case r.Sync[api.SyncFailed] > 0:
				return &exit.Error{Code: exit.Failed, Err: errors.New(r.Trouble()), Quiet: a.isJSON()}
			case len(r.OutOfSync) > 0:
				return &exit.Error{Code: exit.Changes, Err: errors.New(r.Trouble()), Quiet: a.isJSON()}
			}
			return nil
		}),
	}
}

// repositoryState colours the state of a repository.
func (o *output) repositoryState(r *api.Repository) string {
	switch {
	case r.State == api.RepositoryFailing, r.State == api.RepositoryDegraded:
		return o.paint(red, string(r.State))
	case len(r.OutOfSync) > 0:
		return o.paint(yellow, string(r.State)+", out of sync")
	case r.State == api.RepositoryDeployed:
		return o.paint(green, string(r.State))
	}
	return o.paint(yellow, string(r.State))
}

// syncState colours the sync state of a job or pool.
func (o *output) syncState(s api.SyncState) string {
	switch s {
	case api.SyncSynced:
		return o.paint(green, string(s))
	case api.SyncFailed:
		return o.paint(red, string(s))
	default:
		return o.paint(yellow, strings.ReplaceAll(string(s), "_", " "))
	}
}

// shortCommit names a commit in a table.
func shortCommit(c *api.Commit) string {
	if c == nil {
		return ""
	}
	return fmt.Sprintf("%.8s", c.ID)
}

func printRepository(o *output, r *api.Repository) {
	location := r.URL
	if r.Ref != "" {
		location += ", " + r.Ref
	}
	if r.Directory != "" {
		location += ", directory " + r.Directory
	}
	o.printf("%s  %s\n  %s\n  jobs of %s%s\n", o.paint(bold, r.Name), o.repositoryState(r), location,
		strings.Join(r.Teams, ", "), prefixed(" in ", strings.Join(r.Stages, ", ")))
	if c := r.Commit; c != nil {
		o.printf("\nDeployed %s ago: %s\n", o.since(r.DeployedAt), commitLine(c))
	}
	if len(r.Problems) > 0 {
		message := "Not deployed"
		if r.State == api.RepositoryWaiting {
			message = "Waits"
		}
		if c := r.Failing; c != nil {
			message += ": " + commitLine(c)
		}
		o.printf("\n%s\n", message)
		for _, p := range r.Problems {
			o.println("  " + p)
		}
	}
	printRepositoryContents(o, r)
}

func printRepositoryContents(o *output, r *api.Repository) {
	if len(r.Jobs) > 0 {
		o.println()
		printList(o, r.Jobs, "", []string{"JOB", "FILE", "COMMIT", "DEPLOY", "STATE", "SYNC", "NOTE"},
			func(j api.RepositoryJob) []string {
				return []string{
					j.Job, j.File, fmt.Sprintf("%.8s", j.Commit), formatNonZero(j.Deploy), o.state(string(j.State)),
					o.syncState(j.Sync), j.Detail,
				}
			})
	}
	if len(r.Pools) > 0 {
		o.println()
		printList(o, r.Pools, "", []string{"POOL", "FILE", "COMMIT", "SLOTS", "SYNC", "NOTE"},
			func(p api.RepositoryPool) []string {
				return []string{
					p.Pool, p.File, fmt.Sprintf("%.8s", p.Commit), fmt.Sprint(p.Slots), o.syncState(p.Sync), p.Detail,
				}
			})
	}
	if len(r.OutOfSync) > 0 {
		o.println("\nTo get back in sync, commit a change to the file, or run `perigee deploy FILE` in a checkout.")
	}
	if len(r.Ignored) > 0 {
		o.println("\nIgnored\n  " + strings.Join(r.Ignored, "\n  "))
	}
}

// commitLine describes a commit. Callers who see only a part of the repository get no message and no author.
func commitLine(c *api.Commit) string {
	return fmt.Sprintf("%.8s%s%s", c.ID, prefixed(" ", c.Message), prefixed(", by ", c.Author))
}
