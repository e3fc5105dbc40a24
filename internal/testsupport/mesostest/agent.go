package mesostest

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/isolation"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// DefaultResources are the resources of an agent, without ports.
const DefaultResources = "cpus:8;mem:8192;disk:20480"

// AgentOptions configure an agent.
type AgentOptions struct {
	// Resources default to DefaultResources, and may have static reservations: "cpus:6;cpus(ROLE):2". Unless they name
	// ports, the agent gets 100 that are claimed for it. Mesos detects cpus, mem and disk if they are missing, and
	// leaves them unreserved.
	Resources  string
	PortsRole  string // if not "", the claimed ports are reserved for this role
	Attributes string // such as "rack:r1;zone:z1"
	MountDisks []int  // sizes in MiB, which are not enforced
	// Images lets the agent run container images and mount volumes, and limits its containers with cgroups. Otherwise
	// it has the POSIX launcher and isolators.
	Images bool
	// Docker, if not nil, adds the Docker containerizer with this engine. Agents and clusters may share one. It must
	// respond when the cluster closes.
	Docker *dockertest.Engine
	// CNI, if not nil, gives an agent with Images the network CNINetwork, which maps ports. It may be an engine's
	// network, but only one cluster may use it for CNI.
	CNI *dockertest.Network
	// IP replaces the address that ListenIP chooses.
	IP    string
	Flags []string
}

// ListenIP returns the address of agent n, from 1. With Docker or CNI, containers on the bridge can reach it.
func (o AgentOptions) ListenIP(n int) string {
	switch {
	case o.IP != "":
		return o.IP
	case o.Docker != nil:
		return o.Docker.AgentIP(n)
	case o.CNI != nil:
		return o.CNI.AgentIP(n)
	}
	return fmt.Sprintf("127.0.0.%d", n)
}

// ResourcesFlag returns the value of the agent's --resources. If that needs ports, it gets n of them from claim.
func (o AgentOptions) ResourcesFlag(claim func(n int) (*testport.Range, error)) (string, error) {
	resources := cmp.Or(o.Resources, DefaultResources)
	if strings.Contains(resources, "ports") {
		return resources, nil
	}
	ports, err := claim(100)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s;ports(%s):[%d-%d]", resources, cmp.Or(o.PortsRole, "*"), ports.First, ports.Last), nil
}

// Agent is an agent of a cluster.
type Agent struct {
	*daemon
	cgroups isolation.Cgroups
	docker  *dockertest.Engine // nil without the Docker containerizer
	chain   string             // has the iptables rules of mapped ports; "" without CNI
}

func (c *Cluster) newAgent(n int, opts AgentOptions) (*Agent, error) {
	d, err := c.newDaemon(fmt.Sprintf("agent%d", n), c.programs.agent, opts.ListenIP(n))
	if err != nil {
		return nil, err
	}
	a := &Agent{daemon: d, cgroups: isolation.NewCgroups()}
	resources, err := opts.ResourcesFlag(c.claim)
	if err != nil {
		return nil, err
	}
	if len(opts.MountDisks) > 0 {
		if resources, err = a.addMountDisks(resources, opts.MountDisks); err != nil {
			return nil, err
		}
	}
	a.setFlags("--master="+c.Detector(), "--resources="+resources, "--containerizers=mesos",
		"--cgroups_root="+a.cgroups.Root(),
		"--runtime_dir="+a.runtimeDir(), "--fetcher_cache_dir="+filepath.Join(a.dir, "fetch"),
		"--docker_store_dir="+filepath.Join(a.dir, "store"),
		"--systemd_enable_support=false", "--registration_backoff_factor=100ms", "--launcher=posix",
		"--isolation=posix/cpu,posix/mem")
	if opts.Attributes != "" {
		a.setFlags("--attributes=" + opts.Attributes)
	}
	if opts.Images {
		isolators := "filesystem/linux,docker/runtime,volume/host_path,volume/sandbox_path,cgroups/cpu,cgroups/mem"
		if !isolation.IsV2() {
			isolators += ",cgroups/cpuset"
		}
		a.setFlags("--launcher=linux", "--image_providers=docker", "--isolation="+isolators)
	}
	if file := c.opts.Credentials; file != "" {
		a.setFlags("--http_credentials="+file, "--authenticate_http_readonly=true",
			"--authenticate_http_readwrite=true")
	}
	if c.programs.launcherDir != "" {
		a.setFlags("--launcher_dir=" + c.programs.launcherDir)
	}
	if opts.Docker != nil {
		err = a.useDocker(opts.Docker)
	}
	if isolation.IsV2() {
		a.setFlags("--agent_subsystems=cpu,memory") // or it aborts at its first container
		err = errors.Join(err, a.cgroups.EnableControllers())
	}
	if opts.CNI != nil {
		err = errors.Join(err, c.useCNI(a, opts.CNI))
	}
	a.setFlags(c.opts.AgentFlags...)
	a.setFlags(opts.Flags...)
	return a, err
}

// Address returns the agent's host:port.
func (a *Agent) Address() string { return a.address }

// PID returns the ID of the agent's latest process.
func (a *Agent) PID() int { return a.process.Pid }

// Agent returns the agent with a host name, or nil.
func (c *Cluster) Agent(hostname string) *Agent {
	for _, a := range c.Agents {
		if a.hostname == hostname {
			return a
		}
	}
	return nil
}

func (a *Agent) runtimeDir() string { return filepath.Join(a.dir, "run") }

// Kill kills the agent with SIGKILL. Its executors keep running.
func (a *Agent) Kill() error { return a.kill() }

// Start starts the agent with its address and work directory, unless it runs. It waits until the agent listens, or has
// exited, as one does that was marked gone.
func (a *Agent) Start() error {
	if err := a.spawn(); err != nil {
		return err
	}
	return poll(a.name+" to listen", func() bool {
		conn, err := net.DialTimeout("tcp", a.address, time.Second)
		if err == nil {
			conn.Close()
		}
		return err == nil || !a.isRunning()
	})
}

func (a *Agent) spawn() error {
	if a.isRunning() {
		return nil
	}
	if err := a.start(); err != nil {
		return err
	}
	return a.cgroups.Add(a.process.Pid)
}

// AwaitRegistered waits until the agent has registered or reregistered since it was last started.
func (a *Agent) AwaitRegistered() error {
	return a.await("register", func() bool { return a.hasLogged("egistered with master ") })
}

// AwaitExit waits until the agent has exited by itself, as it does when its machine's maintenance starts.
func (a *Agent) AwaitExit() error {
	return poll(a.name+" to exit", func() bool { return !a.isRunning() })
}

// Replace kills the agent, and starts one in its place that does not know its predecessor and gets a new ID.
func (a *Agent) Replace() error {
	if err := a.Kill(); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(a.WorkDir(), "meta/slaves/latest")); err != nil &&
		!errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return a.Start()
}

// Reboot does to the agent what a restart of its machine does: it kills the agent and all that it has started, empties
// the runtime directory, and starts the agent with another boot ID.
func (a *Agent) Reboot() error {
	if err := a.powerOff(); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(a.WorkDir(), "meta/boot_id"), []byte("before-the-reboot"), 0o600); err != nil {
		return err
	}
	return a.Start()
}

func (a *Agent) powerOff() error {
	if err := errors.Join(a.Kill(), a.cgroups.Destroy(), a.removeDockerContainers()); err != nil {
		return err
	}
	a.removePortMappings()
	// The sockets of sessions are in /tmp. The runtime directory has their paths.
	files, err := filepath.Glob(filepath.Join(a.runtimeDir(), "containers/*/containers/*/io_switchboard/socket"))
	for _, file := range files {
		if socket, err := os.ReadFile(file); err == nil {
			_ = os.Remove(string(socket)) // gone if the session has ended
		}
	}
	return errors.Join(err, os.RemoveAll(a.runtimeDir()))
}
