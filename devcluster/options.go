package devcluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/devcluster/command"
	"github.com/perigee-sched/perigee/devcluster/docker"
)

// Options configure a cluster. Zero durations mean Mesos's defaults.
type Options struct {
	Dir     string // holds all persistent state
	Listen  string // host:port of the master, default "127.0.0.1:5050"; port 0 chooses a port and keeps it
	Standby string // host:port of a master that never leads; none if empty
	// Masters is the number of masters, default 1. If there are several, they elect their leader through
	// ZooKeeper, a URL in the format of mesos-master's --zk: zk://host:port,host:port/path. All masters but
	// the first choose their own ports.
	Masters   int
	ZooKeeper string
	// Domain is the domain of the machines' host names: master1.DOMAIN, agent1.DOMAIN and so on, which
	// need not resolve. Without a domain, machines are named by their addresses.
	Domain string
	Agents []AgentOptions // default: one agent with default options
	Logger *slog.Logger   // default: no log

	// Ephemeral destroys all containers when Run returns. Otherwise executors keep running, and the next
	// Run adopts them.
	Ephemeral bool
	// KeepVolumeOwners keeps an ephemeral cluster without root from taking back the files that Docker containers have
	// written to persistent volumes, so that their users can still write them after the next start.
	KeepVolumeOwners bool

	// NoReserveRoles are the roles for which nobody may reserve, as with the ACL reserve_resources.
	NoReserveRoles []string
	// Roles, unless empty, are the only roles besides "*" that frameworks may have, like mesos-master's --roles. See
	// also Cluster.ForbidRole.
	Roles []string

	// Credentials, if not nil, maps principals to secrets. Clients of the master and the agents must
	// then use HTTP basic authentication. Executors need no credentials.
	Credentials map[string]string
	// TLS, if not nil, has the certificate of masters and agents. They then use TLS with libprocess's settings. Agents
	// pass no TLS settings to executors.
	TLS *tls.Config

	// RestartAgents is the delay after which agents that exit on their own are restarted, as a service
	// manager would do. 0 means never.
	RestartAgents time.Duration

	// Exchanges, if not nil, receives all messages between schedulers and the leading master, in the
	// order in which they take effect. It must return immediately and must not call the cluster.
	Exchanges func(Exchange)

	// ExecutorEnvironment has variables for executors as NAME=value, like Mesos's
	// --executor_environment_variables.
	ExecutorEnvironment []string

	// EditDockerRun, if not nil, may change the Docker container of the executor with that name before it starts.
	EditDockerRun func(ctx context.Context, executor string, run *docker.Run) error

	// SeparateCaches gives each agent a subdirectory of Perigee's executor.cache_dir, as if it had its own disk. The
	// scheduler does not trust a copy of the executor there, so every container fetches that.
	SeparateCaches bool

	// MeasureDisk makes agents report the disk usage of sandboxes, like the isolator disk/du.
	MeasureDisk bool

	// ContainerCost is the CPU time to start a container. FetchCost is the additional CPU time of the
	// fetcher for each container with URIs. Separate processes really consume that time. See DESIGN.md
	// for Mesos's costs.
	ContainerCost, FetchCost time.Duration

	// CommandExecutor is the command line of the default executor, which runs tasks with a command but
	// no executor. Default: this program with command.Argument, which RunHidden handles.
	CommandExecutor []string

	AllocationInterval            time.Duration // 1 s
	AgentPingTimeout              time.Duration // 15 s
	MaxAgentPingTimeouts          int           // 5
	ExecutorRegistrationTimeout   time.Duration // 1 min
	ExecutorReregistrationTimeout time.Duration // 2 s
	ExecutorShutdownGracePeriod   time.Duration // 5 s
	RecoveryTimeout               time.Duration // 15 min; how long executors wait for their agent
}

// AgentOptions configure an agent.
type AgentOptions struct {
	Resources  string // in the format of mesos-agent, such as "cpus:6;cpus(ROLE):2"; default DefaultResources
	Attributes string // in the format of mesos-agent, such as "rack:r1;zone:z1"
	MountDisks []int  // sizes in MiB, which are not enforced
	// Hostname is the agent's host name. If it is an IP address, the agent also listens there. Default:
	// 127.0.0.1, 127.0.0.2 and so on, so that schedulers see different hosts.
	Hostname string
	IP       string // the address to listen on, if it is not Hostname
	Port     int    // 0 chooses a port and keeps it

	// Volumes gives each container mounts of its own, like the isolators filesystem/linux, volume/host_path and
	// volume/sandbox_path. It requires root.
	Volumes bool
	// Images lets containers have Docker images, like the isolator docker/runtime and --image_providers=docker. It
	// implies Volumes.
	Images bool
	// DockerRegistry is like Mesos's --docker_registry: the URL of the default registry, or a directory of NAME:TAG.tar
	// files that provides all images. Default: Docker Hub.
	DockerRegistry string

	// Docker, if not nil, is the engine for containers of type DOCKER, like --containerizers=docker,mesos.
	Docker *docker.Client
	// Bridge, if set, lets an agent on a developer's machine stay on loopback, which containers on Docker's bridge
	// cannot reach. It serves only its executor API on the bridge, reports that address as its flag ip, and publishes
	// mapped ports only on its own address.
	Bridge docker.Bridge
	// PinnedImages lets the agent run the images that docker.Client.Pin has pinned, which Mesos would try to pull.
	PinnedImages bool

	// Simulated agents run no processes and only simulate tasks. See Simulation.
	Simulated *Simulation
}

// DefaultResources are the default resources of an agent.
const DefaultResources = "cpus:4;mem:8192;disk:20480;ports:[31000-31999]"

func (o *Options) setDefaults() error {
	if o.Dir == "" {
		return fmt.Errorf("no directory is given for the cluster")
	}
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return err
	}
	o.Dir = dir
	if o.Listen == "" {
		o.Listen = "127.0.0.1:5050"
	}
	o.Masters = max(o.Masters, 1)
	if o.Masters > 1 && o.ZooKeeper == "" {
		return fmt.Errorf("%d masters need a ZooKeeper for leader election", o.Masters)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.ZooKeeper != "" {
		if _, _, _, err := parseZooKeeper(o.ZooKeeper); err != nil {
			return err
		}
	}
	if len(o.Agents) == 0 {
		o.Agents = []AgentOptions{{}}
	}
	if os.Geteuid() != 0 && slices.ContainsFunc(o.Agents, func(a AgentOptions) bool { return a.Volumes }) {
		return fmt.Errorf("only root can mount volumes: start the cluster as root, or without volumes")
	}
	if slices.ContainsFunc(o.Agents, func(a AgentOptions) bool { return a.Images }) {
		if err := CheckImages(o.Dir); err != nil {
			return fmt.Errorf("agents cannot run container images: %w", err)
		}
	}
	if len(o.CommandExecutor) == 0 {
		self, err := os.Executable()
		if err != nil {
			return fmt.Errorf("find this program: %w", err)
		}
		o.CommandExecutor = []string{self, command.Argument}
	}
	for d, value := range map[*time.Duration]time.Duration{
		&o.ExecutorReregistrationTimeout: 2 * time.Second,
		&o.ExecutorShutdownGracePeriod:   5 * time.Second,
		&o.RecoveryTimeout:               15 * time.Minute,
	} {
		if *d == 0 {
			*d = value
		}
	}
	return nil
}
