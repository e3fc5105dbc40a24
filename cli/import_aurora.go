package cli

import (
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/migrate/aurora"
)

func importAuroraCommand(a *app) *cobra.Command {
	var (
		flags     importFlags
		python    string
		bindings  []string
		selection aurora.Selection
	)
	c := &cobra.Command{
		Use:   "aurora URL | FILE…",
		Short: "Write job files for the jobs of a running Aurora, or of its configuration files",
		Args:  cobra.MinimumNArgs(1),
		Long: `Reads all jobs of a running Aurora: crons, and those with active tasks. With files, it runs them with Python 3
and the library pystachio, as Aurora's client does. It writes a job file for each job, a template with what most of them
have in common, and REPORT.md with what to check. It changes nothing in Aurora, and needs no Perigee.

The job pipeline/prod/ingest_clicks of Aurora becomes pipeline/prod/ingest-clicks: its role is the team, its environment
the stage. --jobs chooses others.`,
		Example: `  perigee import aurora http://aurora.example.com:8081 --dir jobs
  perigee import aurora http://aurora.example.com:8081 --only 'www-data/prod/*' --jobs web/prod
  perigee import aurora ingest.aurora enrich.aurora --bind githash --bind region=eu`,
		RunE: func(cmd *cobra.Command, args []string) error {
			team, stage, err := parseTeamAndStage(flags.jobs)
			if err != nil {
				return err
			}
			if err := selection.Check(); err != nil {
				return exit.Usagef("--only: %v", err)
			}
			var jobs []*aurora.Job
			if strings.Contains(args[0], "://") {
				if len(args) > 1 {
					return exit.Usagef("one Aurora at a time: %s and %s are two", args[0], args[1])
				}
				source, err := flags.server(a, "Aurora", args[0])
				if err != nil {
					return err
				}
				if jobs, err = aurora.FetchJobs(cmd.Context(), source, selection); err != nil {
					return exit.Failf("%v", err)
				}
			} else {
				for _, path := range args {
					if _, err := os.Stat(path); err != nil {
						return exit.NotFoundf(
							"%v: name files of Aurora, or its address, such as http://aurora.example.com:8081", err)
					}
				}
				if jobs, err = aurora.LoadFiles(cmd.Context(), python, args, bindings, selection); err != nil {
					return exit.Failf("%v", err)
				}
			}
			if len(jobs) == 0 {
				hint := ""
				if len(selection) > 0 {
					hint = ": none matches --only"
				}
				return exit.NotFoundf("%s: there are no jobs to import%s", strings.Join(args, ", "), hint)
			}
			return flags.finish(cmd.Context(), a, "Aurora", aurora.Translate(jobs, team, stage))
		},
	}
	flags.addHeader(c)
	flags.add(c,
		"team and stage of all jobs, such as shop/prod, or only their team; by default their role and environment")
	c.Flags().StringArrayVar((*[]string)(&selection), "only", nil,
		"jobs to import, such as 'www-data/prod/*'; may be repeated")
	c.Flags().StringArrayVar(&bindings, "bind", nil,
		"value for a template in the files, as name=value, or a name alone that stays a variable; may be repeated")
	c.Flags().StringVar(&python, "python", "python3", "Python that runs the files")
	return c
}

// parseTeamAndStage parses --jobs, which is team/stage, a team, or empty.
func parseTeamAndStage(text string) (team, stage string, err error) {
	if text == "" {
		return "", "", nil
	}
	team, stage, hasStage := strings.Cut(text, "/")
	if key := team + "/" + stage + "/name"; hasStage {
		_, _, _, err = api.ParseJobKey(key)
	} else {
		_, _, _, err = api.ParseJobKey(team + "/stage/name")
	}
	if err != nil {
		return "", "", exit.Usagef("--jobs %s is not a team with a stage: write it as shop/prod, or as shop", text)
	}
	return team, stage, nil
}
