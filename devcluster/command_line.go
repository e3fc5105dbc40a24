package devcluster

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/devcluster/docker"
	"github.com/perigee-sched/perigee/devcluster/image"
)

// flags are the flags of Command.
type flags struct {
	dir        string
	listen     string
	standby    string
	masters    int
	zookeeper  string
	domain     string
	agents     int
	resources  []string
	attributes []string
	simulate   time.Duration
	interval   time.Duration
	ephemeral  bool
	volumes    bool
	images     bool
	registry   string

	docker                             string
	ips, dockerSockets, imageProviders []string

	containerCost, fetchCost time.Duration
	separateCaches           bool

	credentials     string
	tlsCert, tlsKey string
}

// Command returns the command `perigee devcluster`, which runs a cluster in the foreground until it is
// interrupted.
func Command() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "devcluster",
		Short: "Run a Mesos cluster on this machine, for development and tests",
		Long: `Runs a stand-in for Apache Mesos on this machine: a master, and agents that run executors
as real processes. They serve the v1 scheduler, executor and operator HTTP APIs.

--resources and --attributes have the format of mesos-agent. Given once, they apply to all
agents; given several times, to the first agent, the second and so on. {n} is the agent's
number, from 1. 'cpus:6;cpus(ROLE):2' reserves two of eight CPUs for a role. Executors keep
running when the command ends, and the next start with the same --dir takes them over.`,
		Example: `  perigee devcluster --agents 3 --resources 'cpus:4;mem:8192;ports:[31000-31999]' --attributes 'rack:r{n};zone:z1'`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			opts, err := f.options()
			if err != nil {
				return err
			}
			opts.RestartAgents = 2 * time.Second
			opts.Logger = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
			defer stop()
			c, err := Open(opts)
			if err != nil {
				return err
			}
			scheme := "http"
			if opts.TLS != nil {
				scheme = "https"
			}
			for _, address := range c.Masters() {
				fmt.Fprintf(cmd.OutOrStdout(), "master %s://%s\n", scheme, address)
			}
			return c.Run(ctx)
		},
	}
	s := cmd.Flags()
	s.StringVar(&f.dir, "dir", "devcluster", "directory for sandboxes and state")
	s.StringVar(&f.listen, "listen", "127.0.0.1:5050", "address of the master")
	s.StringVar(&f.standby, "standby", "", "address of another master, which never leads")
	s.IntVar(&f.masters, "masters", 1, "number of masters; more than one requires --zk")
	s.StringVar(&f.zookeeper, "zk", "", "ZooKeeper path for leader election, as zk://host:2181/mesos")
	s.StringVar(&f.domain, "domain", "", "domain of the agents' host names, agent1.DOMAIN and so on, "+
		"which need not resolve (default: agents are named by address)")
	s.IntVar(&f.agents, "agents", 1, "number of agents")
	s.StringArrayVar(&f.resources, "resources", []string{DefaultResources}, "resources of an agent; may be repeated")
	s.StringArrayVar(&f.attributes, "attributes", nil, "attributes of an agent; may be repeated")
	s.DurationVar(&f.interval, "allocation-interval", time.Second, "how often returned resources are offered again")
	s.DurationVar(&f.simulate, "simulate", 0, "start no processes: every task finishes after this time")
	s.BoolVar(&f.ephemeral, "ephemeral", false, "kill all executors when the command ends")
	s.BoolVar(&f.separateCaches, "separate-caches", false, "give each agent its own artifact cache, like real machines")
	s.BoolVar(&f.volumes, "volumes", false, "mount the volumes of containers, as root")
	s.BoolVar(&f.images, "images", false, "run container images, as root; includes --volumes")
	s.StringVar(&f.registry, "docker-registry", image.DockerHub,
		"default image registry, or a directory of NAME:TAG.tar files that provides all images")
	s.StringArrayVar(&f.imageProviders, "image-providers", nil,
		"docker gives one agent --images, and an empty value does not; may be repeated")
	s.StringArrayVar(&f.dockerSockets, "docker-socket", nil,
		"socket of the Docker engine for an agent's Docker containerizer; may be repeated")
	s.StringVar(&f.docker, "docker", "docker", "path of the docker command")
	s.StringArrayVar(&f.ips, "ip", nil,
		"address of an agent; containers on Docker's bridge cannot reach the default, 127.0.0.{n}; may be repeated")
	s.DurationVar(&f.containerCost, "container-cost", 0,
		"CPU time that starting a container takes; 200ms is like Mesos")
	s.DurationVar(&f.fetchCost, "fetch-cost", 0,
		"CPU time that fetching for a container takes, whatever it fetches; 200ms is like Mesos")
	s.StringVar(&f.credentials, "credentials", "",
		"file with the credentials of frameworks and operators, in the JSON format of mesos-master")
	s.StringVar(&f.tlsCert, "tls-cert", "", "certificate of masters and agents; enables TLS")
	s.StringVar(&f.tlsKey, "tls-key", "", "private key of the certificate; Mesos only accepts RSA keys by default")
	s.String("tls-ca", "", "")
	if err := s.MarkDeprecated("tls-ca",
		"it has no effect: as with Mesos, executors get their trusted CAs from the scheduler"); err != nil {
		panic(err)
	}
	return cmd
}

func (f flags) options() (Options, error) {
	opts := Options{Dir: f.dir, Listen: f.listen, Standby: f.standby, Ephemeral: f.ephemeral,
		Masters: f.masters, ZooKeeper: f.zookeeper, Domain: f.domain, SeparateCaches: f.separateCaches,
		AllocationInterval: f.interval, ContainerCost: f.containerCost, FetchCost: f.fetchCost}
	if f.agents < 1 {
		return opts, fmt.Errorf("--agents is %d; a cluster has at least 1", f.agents)
	}
	if f.masters < 1 {
		return opts, fmt.Errorf("--masters is %d; a cluster has at least 1", f.masters)
	}
	if f.containerCost < 0 || f.fetchCost < 0 {
		return opts, fmt.Errorf("--container-cost is %s and --fetch-cost is %s; neither can be negative",
			f.containerCost, f.fetchCost)
	}
	if err := f.loadSecurity(&opts); err != nil {
		return opts, err
	}
	for n := range f.agents {
		a, err := f.agent(n)
		if err != nil {
			return opts, err
		}
		opts.Agents = append(opts.Agents, a)
	}
	return opts, nil
}

func (f flags) agent(n int) (AgentOptions, error) {
	provider := valueForAgent(f.imageProviders, n)
	a := AgentOptions{
		Resources:      valueForAgent(f.resources, n),
		Attributes:     valueForAgent(f.attributes, n),
		Volumes:        f.volumes,
		Images:         f.images || provider != "",
		IP:             valueForAgent(f.ips, n),
		DockerRegistry: f.registry,
	}
	if f.simulate > 0 {
		a.Simulated = &Simulation{Duration: f.simulate}
	}
	if provider != "" && provider != "docker" {
		return a, fmt.Errorf("--image-providers is %q; it must be docker or empty", provider)
	}
	if a.IP != "" && net.ParseIP(a.IP) == nil {
		return a, fmt.Errorf("--ip is %q; it must be an IP address", a.IP)
	}
	socket := valueForAgent(f.dockerSockets, n)
	if socket == "" {
		return a, nil
	}
	if !filepath.IsAbs(socket) {
		return a, fmt.Errorf("--docker-socket is %q; it must be an absolute path, such as /var/run/docker.sock", socket)
	}
	program, lookErr := exec.LookPath(f.docker)
	program, absErr := filepath.Abs(program)
	if err := errors.Join(lookErr, absErr); err != nil {
		return a, fmt.Errorf("--docker: %w", err)
	}
	a.Docker = &docker.Client{Program: program, Socket: socket}
	return a, nil
}

// loadSecurity loads credentials and certificates.
func (f flags) loadSecurity(opts *Options) error {
	if f.credentials != "" {
		text, err := os.ReadFile(f.credentials)
		if err != nil {
			return fmt.Errorf("--credentials: %w", err)
		}
		var file struct {
			Credentials []struct{ Principal, Secret string }
		}
		if err := json.Unmarshal(text, &file); err != nil || len(file.Credentials) == 0 {
			return fmt.Errorf(`--credentials: %s is not {"credentials": [{"principal": "…", "secret": "…"}]}`,
				f.credentials)
		}
		opts.Credentials = map[string]string{}
		for _, c := range file.Credentials {
			opts.Credentials[c.Principal] = c.Secret
		}
	}
	if f.tlsCert == "" && f.tlsKey == "" {
		return nil
	}
	pair, err := tls.LoadX509KeyPair(f.tlsCert, f.tlsKey)
	if err != nil {
		return fmt.Errorf("--tls-cert and --tls-key: %w", err)
	}
	opts.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	return nil
}

// valueForAgent returns the value for agent n: its own, or the last one given.
func valueForAgent(values []string, n int) string {
	if len(values) == 0 {
		return ""
	}
	return strings.ReplaceAll(values[min(n, len(values)-1)], "{n}", strconv.Itoa(n+1))
}
