package cli

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/compose"
)

func importComposeCommand(a *app) *cobra.Command {
	var (
		flags importFlags
		o     compose.Options
		env   []string
	)
	c := &cobra.Command{
		Use: "compose FILE…", Short: "Write job files for the services of a Compose or mesos-compose file",
		Args: cobra.MinimumNArgs(1),
		Long: `Writes a job file for each service, a template with what most of them have in common, and REPORT.md with
what to check. Later files override earlier ones, as with docker compose -f. It needs no Docker and no Perigee.

Variables come from --env, and from --env-file or the .env beside the first file. Unlike Compose, this command
takes no other value from your environment.

With --jobs shop/prod, the service db becomes shop/prod/db. Give each project its own team or stage.`,
		Example: `  perigee import compose compose.yaml --jobs shop/prod
  perigee import compose compose.yaml compose.prod.yaml --jobs shop/prod --env-file prod.env --env TAG`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.checkScope(); err != nil {
				return err
			}
			if err := passVariables(&o, env); err != nil {
				return err
			}
			o.Scope, o.Files = flags.jobs, args
			jobs, from, err := compose.Import(cmd.Context(), o)
			if errors.Is(err, fs.ErrNotExist) {
				return exit.NotFoundf("%v", err)
			} else if err != nil {
				return exit.Failf("%v", err)
			}
			if !flags.deploy.enabled { // which prints all notes
				warnOfFormat(a.output, jobs[0])
			}
			return flags.finish(cmd.Context(), a, from, jobs)
		},
	}
	flags.add(c, "team and stage of the jobs, such as shop/prod")
	must(c.MarkFlagRequired("jobs"))
	c.Flags().StringArrayVar(&env, "env", nil,
		"variable for the files, as `NAME=VALUE`, or a name alone for its value in your environment; may be repeated")
	c.Flags().StringArrayVar(&o.EnvFiles, "env-file", nil, "`FILE` with variables, in place of .env; may be repeated")
	c.Flags().StringArrayVar(&o.Profiles, "profile", nil, "also import the services of this profile; may be repeated")
	c.Flags().StringVar(&o.Domain, "dns-domain", "perigee",
		"the schedulers' dns.domain, in which services find each other")
	c.Flags().BoolVar(&o.MesosCompose, "mesos-compose", false,
		"read the file as mesos-compose does, even if it has none of its extensions")
	return c
}

// warnOfFormat says why a file is read as one of mesos-compose, since a typo can be the cause.
func warnOfFormat(o *output, j *migrate.Job) {
	for _, n := range j.Notes {
		if n.Subject == compose.FormatSubject {
			o.warn(n.Detail)
		}
	}
}

// passVariables sets the variables of --env, and the names of those that the import does not get.
func passVariables(o *compose.Options, flags []string) error {
	for _, text := range flags {
		name, value, ok := strings.Cut(text, "=")
		if !ok {
			if value, ok = os.LookupEnv(name); !ok {
				return exit.Usagef("--env %s: your environment has no such variable: write it as %[1]s=VALUE", name)
			}
		}
		migrate.Put(&o.Env, name, value)
	}
	for _, text := range os.Environ() {
		name, _, _ := strings.Cut(text, "=")
		if _, isPassed := o.Env[name]; !isPassed {
			o.Withheld = append(o.Withheld, name)
		}
	}
	return nil
}
