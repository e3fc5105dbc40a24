package cli

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/migrate/marathon"
)

func importMarathonCommand(a *app) *cobra.Command {
	var (
		flags importFlags
		only  []string
	)
	c := &cobra.Command{
		Use:     "marathon URL | FILE…",
		Aliases: []string{"chronos", "metronome"},
		Short:   "Write job files for the apps of Marathon, or the jobs of Chronos or Metronome",
		Args:    cobra.MinimumNArgs(1),
		Long: `Reads apps, groups and pods of Marathon, and jobs of Chronos and Metronome, from a running scheduler or
from JSON or YAML files. It writes a job file for each, a template with what most of them have in common, and
REPORT.md with what to check. It changes nothing in the old scheduler, and needs Perigee only for --deploy.

With --jobs shop/prod, the app /front/web becomes shop/prod/front-web. Jobs that depend on each other become a workflow.
For basic authentication, write USER:PASSWORD@ before the host.`,
		Example: `  perigee import marathon http://marathon.example.com:8080 --jobs shop/prod --only /shop
  perigee import marathon https://dcos.example.com/service/marathon --jobs shop/prod \
    --header "Authorization: token=$TOKEN"
  perigee import marathon marathon.json chronos/*.json --jobs shop/prod --dir jobs
  perigee import marathon marathon.json --jobs shop/prod --deploy --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return importMarathon(cmd.Context(), a, &flags, only, args)
		},
	}
	flags.addHeader(c)
	flags.add(c, "team and stage of the jobs, such as shop/prod")
	_ = c.MarkFlagRequired("jobs") // cannot fail: the flag exists
	c.Flags().StringArrayVar(&only, "only", nil,
		"apps, groups or jobs to import, such as /shop or 'report-*'; may be repeated")
	return c
}

func importMarathon(ctx context.Context, a *app, flags *importFlags, only, sources []string) error {
	if err := flags.checkScope(); err != nil {
		return err
	}
	for _, pattern := range only {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			return exit.Usagef("--only %q is not a pattern: write it as /shop, or with * for any text", pattern)
		}
	}
	docs, err := readMarathon(ctx, a, flags, sources)
	if err != nil {
		return err
	}
	jobs, from, err := marathon.Translate(docs, marathon.Options{Scope: flags.jobs, Only: only, Now: time.Now()})
	switch {
	case err != nil:
		return exit.Failf("%v", err)
	case len(jobs) == 0 && len(only) > 0:
		return exit.NotFoundf("there are no apps or jobs to import: none matches --only")
	case len(jobs) == 0:
		return exit.NotFoundf("there are no apps or jobs to import")
	}
	return flags.finish(ctx, a, from, jobs)
}

func readMarathon(ctx context.Context, a *app, flags *importFlags, sources []string) ([]marathon.Document, error) {
	if !slices.ContainsFunc(sources, func(source string) bool { return strings.Contains(source, "://") }) {
		return readMarathonFiles(sources)
	}
	if len(sources) > 1 { // a login is for one server
		return nil, exit.Usagef("name either one address, or files")
	}
	server, err := flags.server(a, "Marathon", sources[0])
	if err != nil {
		return nil, err
	}
	doc, err := marathon.Fetch(ctx, *server)
	if err != nil {
		return nil, exit.Failf("%v", err)
	}
	return []marathon.Document{doc}, nil
}

func readMarathonFiles(paths []string) ([]marathon.Document, error) {
	docs, errs := make([]marathon.Document, len(paths)), make([]error, len(paths))
	for i, name := range paths {
		if docs[i], errs[i] = marathon.ReadFile(name); errors.Is(errs[i], fs.ErrNotExist) {
			return nil, exit.NotFoundf("%v: name JSON files, or an address such as http://marathon.example.com:8080",
				errs[i])
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, exit.Failf("%v", err)
	}
	return docs, nil
}
