package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func repositoryCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "repository", Short: "Deploy jobs from Git repositories",
		Long: `Shows the Git repositories whose jobs are deployed with each commit. Operators add them to
the schedulers' configuration; see docs/repositories.md.`,
		Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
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
		RunE: a.asking(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			all, err := c.Repositories(cmd.Context())
			if err != nil {
				return err
			}
			return list(a.output, all.Items, "No Git repositories are followed. Operators add them to the file in repositories.file.",
				[]string{"REPOSITORY", "STATE", "COMMIT", "DEPLOYED", "CHECKED", "URL", "NOTE"}, func(r api.Repository) []string {
					note := ""
					if len(r.Problems) > 0 {
						note = r.Problems[0]
					}
					return []string{r.Name, a.repositoryState(r.State), commitText(r.Commit), a.since(r.DeployedAt), a.since(r.CheckedAt), r.URL, note}
				})
		}),
	}
}

func repositoryShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show REPOSITORY", Short: "Show what is deployed from a repository, and what is wrong", Args: cobra.ExactArgs(1),
		ValidArgsFunction: completeFirst(a, repositoryNames),
		RunE: a.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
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
until the deploys have begun, and fails if the commit cannot be deployed.`,
		ValidArgsFunction: completeFirst(a, repositoryNames),
		RunE: a.asking(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r, err := c.CheckRepository(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := a.show(r, func() { printRepository(a.output, r) }); err != nil {
				return err
			}
			if r.State == api.RepositoryFailing {
				return &exitError{code: codeFailed, err: errors.New("the newest commit is not deployed"), quiet: a.json()}
			}
			return nil
		}),
	}
}

// repositoryState colours the state of a repository.
func (o *output) repositoryState(s api.RepositoryState) string {
	switch s {
	case api.RepositoryFailing:
		return o.paint(red, string(s))
	case api.RepositoryDeployed:
		return o.paint(green, string(s))
	}
	return o.paint(yellow, string(s))
}

// commitText names a commit in a table.
func commitText(c *api.Commit) string {
	if c == nil {
		return ""
	}
	return fmt.Sprintf("%.8s", c.ID)
}

func printRepository(o *output, r *api.Repository) {
	where := r.URL
	if r.Ref != "" {
		where += ", " + r.Ref
	}
	if r.Directory != "" {
		where += ", directory " + r.Directory
	}
	o.printf("%s  %s\n  %s\n  jobs of %s%s\n", o.paint(bold, r.Name), o.repositoryState(r.State), where, strings.Join(r.Teams, ", "), prefixed(" in ", strings.Join(r.Stages, ", ")))
	if c := r.Commit; c != nil {
		o.printf("\nDeployed %s ago: %s\n", o.since(r.DeployedAt), commitLine(c))
	}
	if len(r.Problems) > 0 {
		said := "Not deployed"
		if r.State == api.RepositoryWaiting {
			said = "Waits"
		}
		if c := r.Failing; c != nil {
			said += ": " + commitLine(c)
		}
		o.printf("\n%s\n", said)
		for _, p := range r.Problems {
			o.println("  " + p)
		}
	}
	if len(r.Jobs) == 0 {
		return
	}
	o.println()
	printList(o, r.Jobs, "", []string{"JOB", "FILE", "COMMIT", "DEPLOY", "STATE", "NOTE"}, func(j api.RepositoryJob) []string {
		note := ""
		if j.Gone {
			note = "no longer in the repository: `perigee remove " + j.Job + "` removes it"
		}
		return []string{j.Job, j.File, fmt.Sprintf("%.8s", j.Commit), numbered(j.Deploy), o.state(string(j.State)), note}
	})
}

// commitLine describes a commit. Callers who see only a part of the repository get no message and no author.
func commitLine(c *api.Commit) string {
	return fmt.Sprintf("%.8s%s%s", c.ID, prefixed(" ", c.Message), prefixed(", by ", c.Author))
}
