package devcluster

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/internal/network"
)

// Cluster is a master with its agents. Its mutex guards the model and everything derived from it.
// Appending to records is the only slow operation allowed while holding it.
type Cluster struct {
	opts     Options
	masters  []*masterProcess
	standby  net.Listener // nil if there is none
	ports    []*reservation
	registry *records
	agents   []*agentProcess
	wakeup   chan struct{} // signals that the model must wake earlier than planned
	started  chan struct{} // closed once Run has started all masters and agents
	work     sync.WaitGroup
	ctx      context.Context // the context of Run
	failed   chan error      // an error that ends Run

	sharedPort sharedPort
	fileServer *fileServer // nil as root, and without Docker

	mu      sync.Mutex
	model   *model.Model
	leader  *masterProcess // nil while no master is elected
	streams map[model.StreamID]*stream
	byName  map[string]*agentProcess
}

// Open prepares a cluster: it opens files and ports, so that the addresses are known. The caller must
// then call Run or Close.
func Open(opts Options) (*Cluster, error) {
	if err := opts.setDefaults(); err != nil {
		return nil, fmt.Errorf("open cluster: %w", err)
	}
	c := &Cluster{opts: opts, wakeup: make(chan struct{}, 1), failed: make(chan error, 1), started: make(chan struct{}),
		streams: map[model.StreamID]*stream{}, byName: map[string]*agentProcess{}}
	if err := c.open(); err != nil {
		return nil, errors.Join(fmt.Errorf("open cluster: %w", err), c.Close())
	}
	return c, nil
}

func (c *Cluster) open() (err error) {
	c.registry, err = openRecords(filepath.Join(c.opts.Dir, "master", "registry"))
	if err != nil {
		return err
	}
	if c.opts.Standby != "" {
		c.standby, err = c.listen(c.opts.Standby, "standby-port")
		if err != nil {
			return err
		}
	}
	c.model = model.New(model.Options{
		UUID:               newUUID,
		AllocationInterval: c.opts.AllocationInterval, AgentPingTimeout: c.opts.AgentPingTimeout,
		MaxAgentPingTimeouts: c.opts.MaxAgentPingTimeouts, NoReserveRoles: c.opts.NoReserveRoles, Roles: c.opts.Roles,
	})
	for n := range c.opts.Masters {
		m, err := newMasterProcess(c, n)
		if err != nil {
			return fmt.Errorf("master %d: %w", n+1, err)
		}
		c.masters = append(c.masters, m)
	}
	for i, o := range c.opts.Agents {
		a, err := newAgentProcess(c, i, o)
		if err != nil {
			return fmt.Errorf("agent %d: %w", i+1, err)
		}
		c.agents = append(c.agents, a)
		c.byName[a.name] = a
	}
	return c.openFileServer()
}

// listen opens a port of the master. If addr has port 0, it reuses the port chosen last time if
// possible.
func (c *Cluster) listen(addr, key string) (net.Listener, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, fmt.Errorf("listen on %q: %w", addr, err)
	}
	if port != "0" {
		return c.bind(addr)
	}
	if saved := c.registry.values[key]; saved != nil {
		if l, err := c.bind(net.JoinHostPort(host, string(saved))); err == nil {
			return l, nil
		}
	}
	l, err := c.bind(addr)
	if err != nil {
		return nil, err
	}
	_, n := splitAddr(l.Addr())
	return l, c.registry.write([]put{{key, []byte(strconv.Itoa(n))}})
}

// bind listens on an address, and reserves its port until Close.
func (c *Cluster) bind(addr string) (net.Listener, error) {
	if network.IsSimulated() {
		return network.Listen(addr)
	}
	l, r, err := listenReserved(addr)
	if err == nil {
		c.ports = append(c.ports, r)
	}
	return l, err
}

// splitAddr returns the address at which this machine can reach a listener.
func splitAddr(a net.Addr) (host string, port int) {
	t := a.(*net.TCPAddr)
	if t.IP.IsUnspecified() {
		return "127.0.0.1", t.Port
	}
	return t.IP.String(), t.Port
}

func addrOf(l net.Listener) string {
	host, port := splitAddr(l.Addr())
	return net.JoinHostPort(host, strconv.Itoa(port))
}

func newUUID() (b [16]byte) {
	rand.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return b
}

// Close releases the cluster's files and ports. Run calls it when it returns.
func (c *Cluster) Close() error {
	var errs []error
	listeners := []net.Listener{c.standby, c.sharedPort.listener}
	for _, m := range c.masters {
		listeners = append(listeners, m.listener)
	}
	for _, l := range listeners {
		if l != nil {
			if err := l.Close(); !errors.Is(err, net.ErrClosed) {
				errs = append(errs, err)
			}
		}
	}
	for _, a := range c.agents {
		errs = append(errs, a.release())
	}
	for _, r := range c.ports {
		errs = append(errs, r.release())
	}
	c.ports = nil
	if c.fileServer != nil {
		c.fileServer.close()
	}
	if c.registry != nil {
		errs = append(errs, c.registry.close())
		c.registry = nil
	}
	return errors.Join(errs...)
}

// StandbyAddr returns host:port of the standby master, or "" if there is none.
func (c *Cluster) StandbyAddr() string {
	if c.standby == nil {
		return ""
	}
	return addrOf(c.standby)
}

// AgentAddr returns host:port of an agent, or "" if the agent does not exist.
func (c *Cluster) AgentAddr(name string) string {
	if a := c.byName[name]; a != nil {
		return a.addr()
	}
	return ""
}

// Agents returns the names of the agents, as used by StopAgent and similar methods.
func (c *Cluster) Agents() []string {
	var names []string
	for _, a := range c.agents {
		names = append(names, a.name)
	}
	return names
}

// Run runs the cluster until ctx is done, and then returns nil. Executors keep running unless the
// cluster is Ephemeral. Run can be called only once.
func (c *Cluster) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.ctx = ctx
	var standby, shared *http.Server
	if c.standby != nil {
		standby = c.serve(c.standby, http.HandlerFunc(c.serveStandby))
	}
	if l := c.sharedPort.listener; l != nil {
		shared = c.serve(l, &c.sharedPort)
	}
	err := c.startProcesses()
	close(c.started)
	if err == nil {
		c.opts.Logger.Info("cluster runs", "master", c.MasterAddr(), "agents", len(c.agents))
		err = c.tickLoop(ctx)
	}
	cancel() // from here on, no agent can start
	for _, a := range c.agents {
		err = errors.Join(err, a.kill())
	}
	for _, m := range c.masters {
		err = errors.Join(err, m.kill())
	}
	err = errors.Join(err, closeServer(standby), closeServer(shared))
	c.work.Wait()
	if c.opts.Ephemeral { // only now, since no agent can launch containers any more
		for _, a := range c.agents {
			err = errors.Join(err, a.destroyRemaining())
		}
		if c.fileServer != nil {
			err = errors.Join(err, c.fileServer.reclaim(c.fileServer.dir, c.opts.KeepVolumeOwners))
		}
	}
	return errors.Join(err, c.Close())
}

// startProcesses starts all masters and agents. Simulated agents come first, so that they register in one step:
// otherwise each would cause an allocation over all the others.
func (c *Cluster) startProcesses() error {
	err := c.startAgents(true)
	for _, m := range c.masters {
		err = errors.Join(err, m.start())
	}
	if err != nil {
		return err
	}
	return c.startAgents(false)
}

func (c *Cluster) startAgents(simulated bool) error {
	for _, a := range c.agents {
		if c.ctx.Err() != nil { // a cluster may be run only to destroy leftover containers
			break
		}
		if (a.simulator != nil) != simulated {
			continue
		}
		if err := a.start(); err != nil && c.ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// serve starts an HTTP server that runs until it is closed.
func (c *Cluster) serve(l net.Listener, h http.Handler) *http.Server {
	s := &http.Server{Handler: h, ReadHeaderTimeout: time.Minute,
		BaseContext: func(net.Listener) context.Context { return c.ctx }}
	if c.opts.TLS != nil {
		l = tls.NewListener(l, libprocessTLS(c.opts.TLS))
	}
	c.work.Go(func() {
		if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			c.fail(err)
		}
	})
	return s
}

// fail makes Run return err.
func (c *Cluster) fail(err error) {
	select {
	case c.failed <- err:
	default:
	}
}

// tickLoop calls the model's Tick whenever it is due.
func (c *Cluster) tickLoop(ctx context.Context) error {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		c.mu.Lock()
		at := c.model.Wake()
		c.mu.Unlock()
		if at.IsZero() {
			timer.Reset(time.Hour)
		} else {
			timer.Reset(time.Until(at))
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-c.failed:
			return err
		case <-c.wakeup:
		case <-timer.C:
			c.do(func(now time.Time) { c.model.Tick(now) })
		}
	}
}

// do passes an input to the model and performs the resulting effects.
func (c *Cluster) do(input func(now time.Time)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doLocked(input)
}

func (c *Cluster) doLocked(input func(now time.Time)) {
	before := c.model.Wake()
	input(time.Now())
	c.perform()
	if at := c.model.Wake(); !at.IsZero() && (before.IsZero() || at.Before(before)) {
		select {
		case c.wakeup <- struct{}{}:
		default:
		}
	}
}

// perform performs effects until none are left. Simulated executors may add effects synchronously.
func (c *Cluster) perform() {
	for {
		effects := c.model.Effects()
		if len(effects) == 0 {
			return
		}
		c.store(effects)
		for _, e := range effects {
			c.performOne(e)
		}
	}
}

// store writes all records before any other effect is performed.
func (c *Cluster) store(effects []model.Effect) {
	var puts map[string][]put
	for _, e := range effects {
		if s, ok := e.(model.Store); ok {
			if puts == nil {
				puts = map[string][]put{}
			}
			puts[s.Agent] = append(puts[s.Agent], put{s.Key, s.Value})
		}
	}
	for agent, list := range puts {
		r := c.registry
		if agent != "" {
			r = c.byName[agent].records
		}
		if err := r.write(list); err != nil {
			c.fail(err)
		}
	}
}

func (c *Cluster) performOne(e model.Effect) {
	switch e := e.(type) {
	case model.SchedulerEvent:
		if s := c.streams[e.Stream]; s != nil {
			c.reportEvent(s, e.Event)
			s.push(e.Event)
		}
	case model.ExecutorEvent:
		c.byName[e.Agent].resize(e.Container, e.Event.Type, c.streams[e.Stream])
		if s := c.streams[e.Stream]; s != nil {
			s.push(e.Event)
		} else if a := c.byName[e.Agent]; a.simulator != nil {
			a.simulator.handleEvent(e)
		}
	case model.OperatorEvent:
		if s := c.streams[e.Stream]; s != nil {
			s.push(e.Event)
		}
	case model.CloseStream:
		if s := c.streams[e.Stream]; s != nil {
			s.close()
			delete(c.streams, e.Stream)
		}
	case model.LaunchContainer:
		c.byName[e.Agent].launch(e)
	case model.DestroyContainer:
		c.byName[e.Agent].destroy(e.Container)
	case model.CreateVolume:
		if err := c.byName[e.Agent].createVolume(e.Volume); err != nil {
			c.fail(fmt.Errorf("%v: %w", e, err))
		}
	case model.DestroyVolume:
		if err := c.byName[e.Agent].destroyVolume(e.Volume); err != nil {
			c.fail(fmt.Errorf("%v: %w", e, err))
		}
	case model.AgentExits:
		c.opts.Logger.Warn("agent exits", "agent", e.Agent, "why", e.Reason)
		c.byName[e.Agent].handleExit()
	}
}

// subscribe passes a request to the model. If the response opens a stream, subscribe registers the stream before its
// first event is delivered.
func (c *Cluster) subscribe(request func(now time.Time) model.Response) (model.Response, *stream) {
	var resp model.Response
	var s *stream
	c.do(func(now time.Time) {
		resp = request(now)
		if resp.Code == http.StatusOK && resp.Stream != 0 {
			s = newStream()
			s.uuid = resp.StreamUUID
			c.streams[resp.Stream] = s
		}
	})
	return resp, s
}

// stream serves a streaming response, and notifies the model if the client closes it.
func (c *Cluster) stream(w http.ResponseWriter, r *http.Request, resp model.Response, s *stream, format string) {
	if !s.serve(r.Context(), w, format) {
		c.do(func(now time.Time) {
			delete(c.streams, resp.Stream)
			c.model.Closed(now, resp.Stream)
		})
	}
}
