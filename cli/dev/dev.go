// Package dev implements `perigee dev`, which runs a Mesos cluster, a scheduler and three example jobs in
// one process, on one machine.
//
// The package manages their state, and the order in which they start and stop. It reports events as lines
// of text. The cluster comes from package devcluster and the scheduler from package scheduler, both
// without special cases for this command.
package dev

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/devcluster/docker"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// Options are the options of Run.
type Options struct {
	// Dir has all state. Run continues from the state of an earlier run.
	Dir string
	// Listen is the address of the API, and Master that of the Mesos master. Port 0 picks a free port.
	Listen, Master string
	// PortFallback lets the API use any free port if the port in Listen is taken.
	PortFallback bool
	Agents       int
	// FirstPort is the first port for tasks. Each agent has portsPerAgent of them.
	FirstPort int
	// Fresh stops everything that an earlier run left running, and deletes its state.
	Fresh bool
	// NoExamples disables the example jobs.
	NoExamples bool
	// Examples is the directory of the example jobs, or "" for the built-in ones. Command is the name
	// under which this program was called, for suggestions of what to try next.
	Examples, Command string
	// CommandFor returns the start of a command line that talks to the scheduler at url.
	CommandFor func(url string) string
	// User runs the tasks of jobs that name no user. If it is empty and this process runs as root, they
	// run as nobody.
	User string
	// Config is a configuration file for the scheduler, or "".
	Config string
	// Singularity and Marathon turn on the compatibility APIs.
	Singularity, Marathon bool
	// Docker runs container images with the user's Docker engine.
	Docker bool
	// Volumes are the directories that jobs in container images may have, in the format of images.volumes.
	Volumes string
	// Repository is a directory in a Git working tree whose commits are deployed. If it is "", the repositories in
	// RepositoriesFile are followed, if any.
	Repository, RepositoriesFile string

	Print      func(line string)
	PrintEvent func(*api.Event)

	settings  *config.Server
	imagesErr error          // why Mesos's own containerizer cannot run images; nil if it can
	engine    *docker.Client // nil without Docker
	bridge    docker.Bridge
	network   *network // nil without Docker
}

// Run runs everything until ctx ends, and then stops the tasks. If the process is killed instead, tasks
// continue and the next Run finds them.
func Run(ctx context.Context, o Options) error {
	if err := o.loadSettings(); err != nil {
		return err
	}
	if err := o.findDocker(ctx); err != nil {
		return err
	}
	if err := o.chooseDirAndUser(); err != nil {
		return err
	}
	if o.Fresh {
		if err := o.checkOnlyState(); err != nil {
			return err
		}
	}
	lock, err := o.lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	if o.Docker {
		o.network = o.newNetwork()
		defer o.network.remove()
	}
	o.imagesErr = devcluster.CheckImages(o.Dir)
	if o.Fresh {
		if err := o.wipe(); err != nil {
			return err
		}
	}
	if err := o.configureRepositories(ctx); err != nil {
		return err
	}
	logFile, err := os.OpenFile(o.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer logFile.Close()
	log := slog.New(slog.NewTextHandler(logFile, nil))
	cluster, err := devcluster.Open(o.clusterOptions(log))
	if err != nil {
		return fmt.Errorf("start the cluster: %w", err)
	}
	components, err := o.components(cluster, log)
	if err != nil {
		return errors.Join(err, cluster.Close())
	}
	return daemon.RunComponents(ctx, components)
}

// components opens the remaining ports, and returns everything that runs.
func (o *Options) components(cluster *devcluster.Cluster, log *slog.Logger) ([]daemon.Component, error) {
	if err := o.findPort(); err != nil {
		return nil, err
	}
	settings, err := o.schedulerConfig(cluster.MasterAddr())
	if err != nil {
		return nil, err
	}
	files, err := o.openStore(settings)
	if err != nil {
		return nil, err
	}
	url := make(chan string, 1)
	s := daemon.Options{Config: settings, Log: log, OwnIssuer: true, ArtifactDirs: o.projectDirs(),
		AgentDir: o.Dir, Listening: func(u string) { url <- u }}
	_, err = os.Stat(settings.Journal.Dir())
	s.NewCluster = os.IsNotExist(err) // whoever deletes the journal of a development cluster wants to start over
	servers := []daemon.Component{{Name: "outputs", Run: files.run}}
	if o.Docker {
		g, err := o.openGateway(settings, log)
		if err != nil {
			return nil, errors.Join(err, files.listener.Close(), files.dir.Close())
		}
		s.LocalImage = o.engine.Pin
		s.Listening = func(string) { url <- g.api.String() }
		servers = append(servers, daemon.Component{Name: "gateway", Run: func(ctx context.Context) error {
			return serve(ctx, g.listener, o.bridge.Restrict(g))
		}})
	}
	return append(servers, []daemon.Component{
		{Name: "cluster", Run: cluster.Run},
		{Name: "scheduler", Run: func(ctx context.Context) error { return daemon.Run(ctx, s) }},
		{Name: "account", Run: func(ctx context.Context) error {
			select {
			case u := <-url:
				return o.runConsole(ctx, u, cluster.MasterAddr())
			case <-ctx.Done():
				return nil
			}
		}},
	}...), nil
}

func (o *Options) path(parts ...string) string {
	return filepath.Join(append([]string{o.Dir}, parts...)...)
}

// MaxAgents is the maximum number of agents.
const MaxAgents = 3

// portsPerAgent is the number of ports of each agent.
const portsPerAgent = 500

// clusterOptions returns the options of the Mesos cluster. Each host has its own rack. All hosts share this
// machine's ports, so each gets a range of its own.
func (o *Options) clusterOptions(log *slog.Logger) devcluster.Options {
	c := devcluster.Options{Dir: o.path("mesos"), Listen: o.Master, Ephemeral: true, MeasureDisk: true,
		KeepVolumeOwners: true, RestartAgents: 2 * time.Second, Logger: log.With("part", "devcluster"),
		ExecutorEnvironment: []string{"PATH=" + os.Getenv("PATH")}} // tasks find the programs that the developer has
	if o.network != nil {
		c.EditDockerRun = o.network.attach
	}
	for n := range o.Agents {
		begin := o.FirstPort + n*portsPerAgent
		assigned := fmt.Sprintf("%d-%d", begin, begin+portsPerAgent-1)
		c.Agents = append(c.Agents, devcluster.AgentOptions{
			Resources:    "cpus:4;mem:8192;disk:204800;ports:[" + o.fixedPorts() + assigned + "]",
			Attributes:   fmt.Sprintf("rack:r%d", n+1),
			MountDisks:   []int{102400},
			Images:       o.imagesErr == nil,
			Docker:       o.engine,
			Bridge:       o.bridge,
			PinnedImages: true,
		})
	}
	return c
}

// wipe stops tasks that are still running because an earlier process was killed, and removes its state.
func (o *Options) wipe() error {
	if _, err := os.Stat(o.path("mesos")); err == nil {
		opts := o.clusterOptions(slog.New(slog.DiscardHandler))
		opts.KeepVolumeOwners = false
		cluster, err := devcluster.Open(opts)
		if err != nil {
			return fmt.Errorf("stop the tasks of the previous start in %s: %w", o.Dir, err)
		}
		cancelled, cancel := context.WithCancel(context.Background())
		cancel()
		if err := cluster.Run(cancelled); err != nil {
			return fmt.Errorf("stop the tasks of the previous start in %s: %w", o.Dir, err)
		}
	}
	entries, err := os.ReadDir(o.Dir)
	for _, e := range entries {
		if e.Name() != lockFile {
			err = errors.Join(err, os.RemoveAll(o.path(e.Name())))
		}
	}
	if errors.Is(err, fs.ErrPermission) && !o.Docker {
		return fmt.Errorf("%w; if Docker containers have written these files, add --docker", err)
	}
	return err
}
