package cli

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/singularity"
)

func importCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "import", Short: "Write job files for the jobs of another scheduler", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(importSingularityCommand(a), importAuroraCommand(a), importMarathonCommand(a), importComposeCommand(a))
	return c
}

func importSingularityCommand(a *app) *cobra.Command {
	var flags importFlags
	c := &cobra.Command{
		Use: "singularity URL", Short: "Write job files for the requests of a running Singularity",
		Args: cobra.ExactArgs(1),
		Long: `Reads all requests with their active deploys, and writes a job file for each, a template with what most of
them have in common, and REPORT.md with what to check. It changes nothing in Singularity, and needs no
Perigee.`,
		Example: "  perigee import singularity https://singularity.example.com/singularity --jobs shop/prod --dir jobs",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.checkScope(); err != nil {
				return err
			}
			source, err := flags.server(a, "Singularity", args[0])
			if err != nil {
				return err
			}
			jobs, err := singularity.FetchJobs(cmd.Context(), source, flags.jobs)
			if err != nil {
				return exit.Failf("%v", err)
			}
			if len(jobs) == 0 {
				return exit.NotFoundf("%s has no requests", args[0])
			}
			return flags.finish(cmd.Context(), a, "Singularity", jobs)
		},
	}
	flags.addHeader(c)
	flags.add(c, "team and stage of the jobs, such as shop/prod")
	_ = c.MarkFlagRequired("jobs") // cannot fail: the flag exists
	return c
}

// importFlags are the flags that all import commands share.
type importFlags struct {
	dir, jobs string
	headers   []string
	deploy    importDeployFlags
}

func (f *importFlags) add(c *cobra.Command, jobsUsage string) {
	c.Flags().StringVar(&f.dir, "dir", "jobs", "new directory for the files")
	c.Flags().StringVar(&f.jobs, "jobs", "", jobsUsage)
	f.deploy.add(c)
}

// checkScope requires that --jobs has a team and a stage.
func (f *importFlags) checkScope() error {
	if _, _, _, err := api.ParseJobKey(f.jobs + "/name"); err != nil {
		return exit.Usagef("--jobs %s is not a team with a stage: write it as shop/prod", f.jobs)
	}
	return nil
}

// addHeader adds the flag of the commands that read from a running scheduler.
func (f *importFlags) addHeader(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.headers, "header", nil,
		"header for the other scheduler, such as 'Authorization: Token …'; may be repeated")
}

// server returns the running scheduler to import from.
func (f *importFlags) server(a *app, name, url string) (*migrate.Server, error) {
	s := &migrate.Server{
		Name:     name,
		URL:      url,
		Header:   http.Header{},
		Client:   &http.Client{},
		Progress: func(text string) { fmt.Fprintln(a.Err, text) },
	}
	for _, h := range f.headers {
		name, value, ok := strings.Cut(h, ":")
		if !ok {
			return nil, exit.Usagef("--header %q is not a header: write it as 'Authorization: Token …'", name)
		}
		s.Header.Add(strings.TrimSpace(name), strings.TrimSpace(value))
	}
	return s, nil
}

// finish deploys the jobs, or writes their files and prints how many of them need attention.
func (f *importFlags) finish(ctx context.Context, a *app, source string, jobs []*migrate.Job) error {
	if f.deploy.enabled {
		return f.deploy.run(ctx, a, f.dir, source, jobs)
	}
	unresolved, err := migrate.Write(f.dir, source, jobs)
	if err != nil {
		return exit.Failf("%v", err)
	}
	a.printf("Wrote %s to %s. %s attention: read %s/REPORT.md.\n",
		english.Count(len(jobs), "job file"), f.dir, english.Plural(unresolved, "needs", "need"), f.dir)
	return nil
}
