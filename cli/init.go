package cli

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/scaffold"
)

func initCommand(a *app) *cobra.Command {
	o := scaffold.Options{Source: "."}
	kinds := []string{"service", "batch", "cron"}
	c := &cobra.Command{
		Use: "init [SOURCE]", Short: "Write a first job file", Args: cobra.MaximumNArgs(1),
		Long: `Writes a commented job file, NAME.yaml, into the working directory. SOURCE is a directory (by
default this one), a PEX file, a Dockerfile, or an image with its tag. A large directory is packed
into NAME.tar.gz. Existing files are never overwritten.`,
		Example: "  perigee init\n" +
			"  perigee init nginx:1.27 --job shop/devel/front\n" +
			"  perigee init dist/api.pex --command './api.pex --port $PORT_HTTP'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				o.Source = args[0]
			}
			if o.Kind != "" && !slices.Contains(kinds, o.Kind) {
				return exit.Usagef("--kind %s: it must be service, batch or cron", o.Kind)
			}
			if err := checkJob(o.Job); o.Job != "" && err != nil {
				return err
			}
			docker := cmp.Or(getenv(a.Environ, "DOCKER_CONFIG"), filepath.Join(getenv(a.Environ, "HOME"), ".docker"))
			o.DockerConfig = filepath.Join(docker, "config.json")
			if a.canAsk() {
				o.AskCommand = func() string {
					fmt.Fprint(a.Err, "Which command starts the program? A server gets its port as $PORT.\n> ")
					line, _ := bufio.NewReader(a.In).ReadString('\n') // without an answer, nothing is written
					return strings.TrimSpace(line)
				}
			}
			r, err := scaffold.Write(cmd.Context(), o)
			if errors.Is(err, fs.ErrExist) {
				return &exit.Error{Code: exit.Conflict, Err: err}
			}
			if err != nil {
				return &exit.Error{Code: exit.Invalid, Err: err}
			}
			return a.show(r, func() { printScaffold(a, r) })
		},
	}
	c.Flags().StringVar(&o.Job, "job", "", "name of the `JOB` (default demo/devel/ and the source's name)")
	c.Flags().StringVar(&o.Kind, "kind", "", "service, batch or cron (default service if it uses a port, else batch)")
	c.Flags().StringVar(&o.Command, "command", "", "shell command that starts the program (default from its files)")
	must(c.RegisterFlagCompletionFunc("kind", cobra.FixedCompletions(kinds, cobra.ShellCompDirectiveNoFileComp)))
	return c
}

func printScaffold(a *app, r *scaffold.Result) {
	for _, warning := range r.Warnings {
		a.warn(plain.Line(warning))
	}
	a.printf("Wrote %s: the %s job %s, which runs `%s`.\n", joinNonEmpty(" and ", r.File, r.Archive), r.Kind, r.Job,
		plain.Line(cmp.Or(r.Command, r.Image)))
	dev, change := "perigee dev", "the team"
	if r.Image != "" {
		dev += " --docker"
	}
	if r.Artifact != "" {
		change += " and the artifact's URI"
	}
	perigee := a.commandFor("perigee", DefaultAPI)
	a.printf("\nTo try it, start `%s` in another terminal, and run:\n", dev)
	a.printf("  %s deploy %s\n", perigee, r.File)
	if r.Kind == "service" {
		a.printf("  %s status %s\n  %[1]s logs %[2]s\n", perigee, r.Job)
	} else {
		a.printf("  %s run %s --logs\n", perigee, r.Job)
	}
	a.printf("\nFor a real cluster, change %s, as the file's comments say.\n", change)
}
