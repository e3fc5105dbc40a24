package cli

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
)

func runSchedulerCommand(a *app) *cobra.Command {
	var file string
	var print, newCluster, newFramework, yes bool
	c := &cobra.Command{
		Use: "scheduler", Short: "Run a scheduler", Args: cobra.NoArgs,
		Long: `Runs a scheduler until it gets SIGTERM. Flags take precedence over the environment
(PERIGEE_MESOS_MASTER for --mesos-master), and the environment over the configuration file:
--config, PERIGEE_CONFIG or ` + config.DefaultServerFile + `. --print-config shows all settings.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, origins, err := config.LoadServer(config.ServerFile(file, a.Environ), a.Environ, cmd.Flags())
			if err != nil {
				return err
			}
			for _, w := range origins.Warnings {
				fmt.Fprintln(a.Err, a.paint(yellow, "warning:"), w)
			}
			if print {
				return s.Print(a.Out, origins)
			}
			o := daemon.Options{Config: s, Log: newLogger(a.Err, s.Log), NewCluster: newCluster,
				Listening: func(url string) {
					a.printf("perigee %s answers at %s\n", build.Version, url)
				}, Ready: func() { notifySystemd(a) }}
			if newFramework {
				o.Abandon = func(x restore.Abandoned) error { return confirmAbandon(a, s.Cluster, x, yes) }
			}
			onStandby, stopTuning := daemon.TuneGC(o.Log)
			defer stopTuning()
			o.OnStandby = onStandby
			// In a rolling upgrade, a standby takes over as soon as it is ready. The garbage from loading the state
			// would set off a collection just then.
			o.OnPreloaded = runtime.GC
			return explainRemoved(daemon.Run(cmd.Context(), o))
		},
	}
	config.AddServerFlags(c.Flags())
	c.Flags().StringVar(&file, "config", "", "configuration file")
	c.Flags().BoolVar(&print, "print-config", false, "print every setting and where it comes from, and exit")
	c.Flags().BoolVar(&newCluster, "new-cluster", false,
		"create a new cluster if journal.url has none, even if the history or Mesos knows an earlier one")
	c.Flags().BoolVar(&newFramework, "new-framework", false, "register as a new framework after Mesos has removed "+
		"the old one; lists the abandoned tasks, and asks for confirmation")
	confirm.AddFlag(c, &yes, "with --new-framework: do not ask for confirmation")
	must(c.MarkFlagFilename("config", "yaml", "yml"))
	return c
}

// explainRemoved adds advice if Mesos permanently rejects the framework.
func explainRemoved(err error) error {
	if fatal, ok := errors.AsType[*mesos.FatalError](err); ok {
		return exit.Failf("mesos rejects this framework: %s\nWhat to do: %s", fatal.Mesos, fatal.Advice)
	}
	return err
}

func confirmAbandon(a *app, cluster string, x restore.Abandoned, yes bool) error {
	if x.Framework == "" {
		fmt.Fprintln(a.Err, "There is no framework ID yet: no tasks are abandoned.")
		return nil
	}
	fmt.Fprintf(a.Err, "The framework %s is abandoned, and with it %s:\n",
		x.Framework, english.Count(len(x.Tasks), "task"))
	for _, t := range x.Tasks {
		fmt.Fprintln(a.Err, " ", plain.Line(t))
	}
	fmt.Fprintln(a.Err, "If Mesos still runs them, nothing will stop them. They start again under the new framework.")
	return a.confirmIn(cluster, yes, "Abandon them?")
}

// newLogger returns a logger with the configured level and format.
func newLogger(w io.Writer, c config.Log) *slog.Logger {
	var level slog.Level
	must(level.UnmarshalText([]byte(c.Level)))
	o := &slog.HandlerOptions{Level: level}
	if c.Format == "json" {
		return slog.New(slog.NewJSONHandler(w, o))
	}
	return slog.New(slog.NewTextHandler(w, o))
}
