package devcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/devcluster/image"
	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/devcluster/sandbox"
	"github.com/perigee-sched/perigee/internal/listener"
	"github.com/perigee-sched/perigee/internal/retry"
)

// agentProcess simulates the process of one agent, which can be killed and restarted while this process
// keeps running. The cluster's mutex guards all fields that change.
type agentProcess struct {
	c       *Cluster
	name    string
	dir     string // work directory
	spec    model.AgentSpec
	options AgentOptions
	files   *sandbox.Files

	records    *records     // nil if it shares a port
	listener   net.Listener // set by newAgentProcess, used by the first start
	up         bool
	server     *http.Server // nil while the agent is down, and if it shares a port
	ctx        context.Context
	cancel     context.CancelFunc
	containers map[string]*container
	docker     map[string]*dockerContainer
	nested     map[string]*nestedContainer // by full ID, as returned by nestedKey
	standalone sync.Map                    // IDs of the standalone containers that exist
	simulator  *simulator                  // nil for agents with real processes
	images     *image.Store                // nil for agents that run no images

	startMu        sync.Mutex   // held throughout start
	runDirsMu      sync.Mutex   // guards meta/slaves, where the runs of an executor share a directory
	bridgeAddr     string       // host:port of the executor API on Docker's bridge, if any
	bridgeListener net.Listener // nil once it is served
}

func newAgentProcess(c *Cluster, n int, o AgentOptions) (*agentProcess, error) {
	o.Volumes = o.Volumes || o.Images
	a := &agentProcess{
		c:          c,
		name:       fmt.Sprintf("agent%d", n+1),
		options:    o,
		containers: map[string]*container{},
		docker:     map[string]*dockerContainer{},
		nested:     map[string]*nestedContainer{},
	}
	a.dir = filepath.Join(c.opts.Dir, "agents", a.name)
	a.files = sandbox.New(a.lookup)
	if o.Resources == "" {
		o.Resources = DefaultResources
	}
	resources, err := model.ParseResources(o.Resources)
	if err != nil {
		return nil, err
	}
	resources = append(resources, a.mountDisks()...)
	attributes, err := model.ParseAttributes(o.Attributes)
	if err != nil {
		return nil, err
	}
	ip, port, err := a.open(n)
	if err != nil {
		return nil, errors.Join(err, a.release())
	}
	a.spec = model.AgentSpec{
		Name: a.name, Hostname: o.Hostname, IP: ip, Port: port, Resources: resources, Attributes: attributes,
		Durable:                       o.Simulated == nil,
		ExecutorRegistrationTimeout:   c.opts.ExecutorRegistrationTimeout,
		ExecutorReregistrationTimeout: c.opts.ExecutorReregistrationTimeout,
		ExecutorShutdownGracePeriod:   c.opts.ExecutorShutdownGracePeriod,
	}
	if a.spec.Hostname == "" {
		a.spec.Hostname = c.hostname(a.name, ip)
	}
	c.model.AddAgent(a.spec)
	return a, nil
}

// open opens the agent's files and ports, and returns its address.
func (a *agentProcess) open(n int) (ip string, port int, err error) {
	o := &a.options
	if o.Simulated != nil {
		a.simulator = newSimulator(a, *o.Simulated)
	}
	if a.sharesPort() {
		port, err = a.c.sharedPort.add(loopbackIP(n), a)
		return loopbackIP(n), port, err
	}
	a.records, err = openRecords(filepath.Join(a.dir, "meta", "records"))
	if err != nil {
		return "", 0, err
	}
	if o.Images {
		registry := cmp.Or(o.DockerRegistry, image.DockerHub)
		a.images, err = image.Open(filepath.Join(a.dir, "images"), registry)
		if err != nil {
			return "", 0, err
		}
	}
	if err := errors.Join(a.listen(n), a.listenOnBridge()); err != nil {
		return "", 0, err
	}
	ip, port = splitAddr(a.listener.Addr())
	return ip, port, nil
}

// sharesPort reports whether the agent is simulated and has the default address. Such an agent has no listener, server
// or files of its own.
func (a *agentProcess) sharesPort() bool {
	o := &a.options
	return o.Simulated != nil && o.IP == "" && o.Hostname == "" && o.Port == 0
}

// loopbackIP returns the default address of agent n, from 0.
func loopbackIP(n int) string { return fmt.Sprintf("127.%d.%d.%d", n/250/256, n/250%256, n%250+1) }

// listen opens the agent's port: the configured one, its previous one, or any free port. Agents use the
// addresses 127.0.0.1, 127.0.0.2 and so on, which every Linux has, so that they look like different
// hosts.
func (a *agentProcess) listen(n int) error {
	host := cmp.Or(a.options.IP, a.options.Hostname)
	if net.ParseIP(host) == nil {
		host = "127.0.0.1"
	}
	hosts := []string{host}
	if a.options.IP == "" && a.options.Hostname == "" {
		hosts = []string{loopbackIP(n), host}
	}
	ports := []string{strconv.Itoa(a.options.Port)}
	if saved := a.records.values["port"]; a.options.Port == 0 && saved != nil {
		ports = []string{string(saved), "0"}
	}
	var err error
	for _, port := range ports {
		for _, h := range hosts {
			a.listener, err = a.c.bind(net.JoinHostPort(h, port))
			if err == nil {
				_, got := splitAddr(a.listener.Addr())
				return a.records.write([]put{{"port", []byte(strconv.Itoa(got))}})
			}
		}
	}
	return err
}

func (a *agentProcess) addr() string { return net.JoinHostPort(a.spec.IP, strconv.Itoa(a.spec.Port)) }

func (a *agentProcess) isUp() bool {
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	return a.up
}

// start starts the agent unless it is running.
func (a *agentProcess) start() error {
	a.startMu.Lock()
	defer a.startMu.Unlock()
	if a.isUp() {
		return nil
	}
	recovered := a.recoverDocker()
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	if err := a.c.ctx.Err(); err != nil {
		return fmt.Errorf("start %s: the cluster has ended: %w", a.name, err)
	}
	if a.sharesPort() {
		a.markUp()
		a.c.doLocked(func(now time.Time) { a.c.model.StartAgent(now, a.name, nil) })
		return nil
	}
	l := a.listener
	a.listener = nil
	if l == nil {
		var err error
		if l, err = listener.Listen(a.addr()); err != nil {
			return fmt.Errorf("start %s: %w", a.name, err)
		}
	}
	// The fetcher's cache does not survive an agent restart.
	if err := os.RemoveAll(a.cacheDir()); err != nil {
		return errors.Join(fmt.Errorf("start %s: %w", a.name, err), l.Close())
	}
	a.markUp()
	a.server = a.c.serve(l, a.c.requireAuth(agentRealm, a.serve))
	a.serveBridge()
	a.c.doLocked(func(now time.Time) {
		a.c.model.StartAgent(now, a.name, a.records.values)
		a.readopt(now, recovered)
	})
	return nil
}

// kill stops the agent as SIGKILL would: its connections break, its executors keep running.
func (a *agentProcess) kill() error {
	a.c.mu.Lock()
	server := a.server
	if a.up {
		a.markDown()
		a.c.doLocked(func(now time.Time) { a.c.model.StopAgent(now, a.name) })
	}
	a.c.mu.Unlock()
	return closeServer(server)
}

func closeServer(server *http.Server) error {
	if server == nil {
		return nil
	}
	return server.Close()
}

// abort crashes the agent, like a failed assertion in Mesos.
func (a *agentProcess) abort(reason string) {
	a.c.opts.Logger.Error("agent aborts, as Mesos's would", "agent", a.name, "why", reason)
	a.c.do(func(now time.Time) {
		if a.up {
			a.handleExit()
			a.c.model.StopAgent(now, a.name)
		}
	})
}

func (a *agentProcess) markUp() {
	a.up = true
	a.ctx, a.cancel = context.WithCancel(a.c.ctx)
}

// markDown discards the agent's in-memory state.
func (a *agentProcess) markDown() {
	a.up, a.server = false, nil
	a.cancel()
	for _, x := range a.containers {
		x.detach()
	}
	for _, n := range a.nested {
		n.detach()
	}
	if a.simulator != nil {
		a.simulator.reset()
	}
	clear(a.docker)
	a.containers, a.nested = map[string]*container{}, map[string]*nestedContainer{}
}

// handleExit cleans up after an agent that exited on its own, and restarts it if Options.RestartAgents is set. The
// model has already stopped it.
func (a *agentProcess) handleExit() {
	server := a.server
	a.markDown()
	a.c.work.Go(func() {
		if err := closeServer(server); err != nil {
			a.c.opts.Logger.Warn("close agent's server", "agent", a.name, "error", err)
		}
		if a.c.opts.RestartAgents == 0 {
			return
		}
		if retry.Sleep(a.c.ctx, a.c.opts.RestartAgents) != nil {
			return
		}
		if err := a.start(); err != nil && a.c.ctx.Err() == nil {
			a.c.fail(err)
		}
	})
}

// release closes the agent's listener, images and records.
func (a *agentProcess) release() error {
	var err error
	if a.images != nil {
		a.images.Close()
	}
	if a.listener != nil {
		err = a.listener.Close()
		a.listener = nil
	}
	if a.bridgeListener != nil {
		err = errors.Join(err, a.bridgeListener.Close())
		a.bridgeListener = nil
	}
	if a.records != nil {
		err = errors.Join(err, a.records.close())
		a.records = nil
	}
	return err
}

// StopAgent kills an agent and leaves its executors running.
func (c *Cluster) StopAgent(name string) error {
	a, err := c.agent(name)
	if err != nil {
		return err
	}
	return a.kill()
}

// StartAgent starts an agent with its existing work directory unless it is running. An agent that was marked gone exits
// immediately.
func (c *Cluster) StartAgent(name string) error {
	a, err := c.agent(name)
	if err != nil {
		return err
	}
	return a.start()
}

// RebootAgent simulates a reboot of an agent's machine: all processes die, and only checkpointed state survives.
func (c *Cluster) RebootAgent(name string) error {
	a, err := c.agent(name)
	if err != nil {
		return err
	}
	if err := errors.Join(a.kill(), a.destroyRemaining()); err != nil {
		return err
	}
	return a.start()
}

// NewAgent starts an agent without the state of its predecessor of that name, and destroys the
// predecessor's containers. Reservations and volumes remain. It fails if the agent is running.
func (c *Cluster) NewAgent(name string) error {
	a, err := c.agent(name)
	if err != nil {
		return err
	}
	c.mu.Lock()
	if a.up {
		c.mu.Unlock()
		return fmt.Errorf("%s is running; stop it first", name)
	}
	err = a.clearRecords(model.ResourcesRecord)
	c.mu.Unlock()
	if err != nil {
		return err
	}
	return a.start()
}

// clearRecords deletes all records except the agent's ports and the given ones.
func (a *agentProcess) clearRecords(keep ...string) error {
	if a.records == nil {
		return nil
	}
	var puts []put
	for key := range a.records.values {
		if key != "port" && key != "bridge-port" && !slices.Contains(keep, key) {
			puts = append(puts, put{key: key})
		}
	}
	return a.records.write(puts)
}

func (c *Cluster) agent(name string) (*agentProcess, error) {
	a := c.byName[name]
	if a == nil {
		return nil, fmt.Errorf("there is no agent %q", name)
	}
	return a, nil
}
