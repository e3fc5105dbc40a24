package cli

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/dev"
	"github.com/perigee-sched/perigee/cli/exit"
)

func devCommand(a *app) *cobra.Command {
	var options dev.Options
	c := &cobra.Command{
		Use: "dev", Short: "Run a cluster, a scheduler and three example jobs on this machine", Args: cobra.NoArgs,
		Long: `Runs a Mesos cluster of three agents, a scheduler and three example jobs in one process,
and prints their events. It keeps its state in --dir, so the next start continues with the
same jobs. Ctrl-C also stops all tasks. After a kill -9, tasks keep running, and the next start
takes them over.

If you are root, tasks run as the user nobody. If that user cannot access --dir, the state is
kept below /var/tmp, and the command prints where.

Jobs with an image need root, or --docker, which runs them with the engine that your docker
command uses. That engine must run as root on this machine: not rootless, remote, or in Docker
Desktop.

--config takes a scheduler's settings, except those that this command controls, such as api and
journal. Load balancers and other services in that file are really used.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			options.PortFallback = !cmd.Flags().Changed("api-listen")
			if options.Agents < 1 || options.Agents > dev.MaxAgents {
				return exit.Usagef("--agents %d: it must be from 1 to %d", options.Agents, dev.MaxAgents)
			}
			if options.FirstPort < 1024 || options.FirstPort > 60000 {
				return exit.Usagef("--first-port %d: it must be from 1024 to 60000", options.FirstPort)
			}
			options.RepositoriesFile = os.Getenv("PERIGEE_REPOSITORIES_FILE")
			options.NoExamples = options.NoExamples || options.Repository != "" && options.Examples == ""
			options.Command = commandName()
			options.CommandFor = func(url string) string {
				if other, err := normalizeURL(a.selectedURL()); err == nil && other != url && other != DefaultAPI {
					a.warn("your commands talk to " + redactURL(other) + " by default, not to this cluster")
				}
				return a.commandFor(commandName(), url)
			}
			if options.Examples != "" {
				var err error
				options.Examples, err = filepath.Abs(options.Examples)
				if err != nil {
					return err
				}
			}
			options.Print = func(line string) { a.println(line) }
			options.PrintEvent = func(e *api.Event) { a.println(eventLine(a.output, e, true)) }
			err := dev.Run(cmd.Context(), options)
			if err == nil {
				options.Print("Everything is stopped.")
			}
			return explainRemoved(err)
		},
	}
	c.Flags().StringVar(&options.Dir, "dir", ".perigee/dev", "directory for all state")
	c.Flags().StringVar(&options.Listen, "api-listen", "127.0.0.1:7300",
		"address of the API; port 0 chooses a free port, as does a taken default port")
	c.Flags().StringVar(&options.Master, "mesos-listen", "127.0.0.1:0",
		"address of the Mesos master; port 0 chooses a free port and keeps it across restarts")
	c.Flags().IntVar(&options.Agents, "agents", 3, "number of agents, at most 3")
	// The default is below the range of ports that the kernel assigns to outgoing connections.
	c.Flags().IntVar(&options.FirstPort, "first-port", 31000, "first port for tasks; each agent has 500")
	c.Flags().StringVar(&options.Config, "config", "", "configuration `FILE` for the scheduler")
	c.Flags().BoolVar(&options.Singularity, "singularity", false,
		"serve Singularity's API, and compute checksums for it")
	c.Flags().BoolVar(&options.Marathon, "marathon", false, "serve Marathon's read-only API")
	c.Flags().BoolVar(&options.Docker, "docker", false, "run container images with your Docker engine")
	c.Flags().BoolVar(&options.Fresh, "fresh", false,
		"start from scratch: stop the tasks of the last start, and delete its state")
	c.Flags().StringVar(&options.Examples, "examples", "", "examples directory of a checkout, "+
		"whose build_pex.py is run (default built-in examples that need only a shell)")
	c.Flags().BoolVar(&options.NoExamples, "no-examples", false, "deploy no example jobs")
	c.Flags().StringVar(&options.Repository, "repository", "", "deploy the commits of `DIR`, "+
		"a local Git repository or a directory in one, instead of the example jobs; "+
		"overrides PERIGEE_REPOSITORIES_FILE")
	c.Flags().StringVar(&options.User, "user", "",
		"user for tasks whose job names none (default nobody if you are root, else you)")
	c.Flags().StringVar(&options.Volumes, "volumes", "", "directories of this machine that jobs in container images "+
		"may mount, such as /var/lib/models:ro,shop=/srv/shop")
	return c
}

// commandName returns the command under which this program was called, for use in suggestions.
func commandName() string {
	if len(os.Args) > 0 && !strings.HasPrefix(os.Args[0], "/") {
		return os.Args[0]
	}
	return "perigee"
}
