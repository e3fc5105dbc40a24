package devcluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/internal/listener"
)

// masterProcess simulates the process of one master. All masters share the registry, which Mesos would
// replicate, and the model, which belongs to the leader.
type masterProcess struct {
	c    *Cluster
	name string
	addr string
	info mesos.MasterInfo

	listener net.Listener // set by newMasterProcess, used by the first start
	server   *http.Server // nil while the master is down
	cancel   context.CancelFunc
	done     chan struct{} // closed when the master is no longer a candidate
}

func newMasterProcess(c *Cluster, n int) (*masterProcess, error) {
	m := &masterProcess{c: c, name: fmt.Sprintf("master%d", n+1)}
	listen, key := c.opts.Listen, "port"
	if n > 0 {
		host, _, err := net.SplitHostPort(listen)
		if err != nil {
			return nil, err
		}
		listen, key = net.JoinHostPort(host, "0"), fmt.Sprintf("port%d", n+1)
	}
	var err error
	m.listener, err = c.listen(listen, key)
	if err != nil {
		return nil, err
	}
	m.addr = addrOf(m.listener)
	return m, nil
}

// hostname returns the host name of a machine.
func (c *Cluster) hostname(name, ip string) string {
	if c.opts.Domain == "" {
		return ip
	}
	return name + "." + c.opts.Domain
}

// start starts the master unless it is running. Without ZooKeeper, it leads immediately. Otherwise it leads once it is
// elected.
func (m *masterProcess) start() error {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.server != nil {
		return nil
	}
	l := m.listener
	m.listener = nil
	if l == nil {
		var err error
		if l, err = listener.Listen(m.addr); err != nil {
			return fmt.Errorf("start %s: %w", m.name, err)
		}
	}
	ip, port := splitAddr(l.Addr())
	m.info = m.c.model.NewMaster(m.c.hostname(m.name, ip), ip, port) // its new ID keeps those of agents unique
	m.server = m.c.serve(l, m.c.requireAuth(masterRealm, m.serve))
	var ctx context.Context
	ctx, m.cancel = context.WithCancel(m.c.ctx)
	m.done = make(chan struct{})
	if m.c.opts.ZooKeeper == "" {
		m.becomeLeader()
		close(m.done)
		return nil
	}
	m.c.work.Go(func() {
		defer close(m.done)
		m.contend(ctx)
	})
	return nil
}

// kill stops the master as SIGKILL would, except that its znode is removed immediately instead of after the session
// timeout.
func (m *masterProcess) kill() error {
	m.c.mu.Lock()
	server := m.server
	m.server = nil
	m.c.mu.Unlock()
	if server == nil {
		return nil
	}
	m.cancel()
	<-m.done
	m.c.mu.Lock()
	m.stepDown()
	m.c.mu.Unlock()
	return server.Close()
}

// becomeLeader makes the master the leader if it is not. The caller must hold the cluster's mutex.
func (m *masterProcess) becomeLeader() {
	if m.c.leader == m || m.server == nil {
		return
	}
	m.c.doLocked(func(now time.Time) {
		m.c.model.StopMaster(now) // the previous leader may not have noticed the election yet
		m.c.model.Elect(m.info)
		m.c.model.StartMaster(now, m.c.registry.values)
	})
	m.c.leader = m
}

// stepDown gives up leadership if the master is the leader. The caller must hold the cluster's mutex.
func (m *masterProcess) stepDown() {
	if m.c.leader != m {
		return
	}
	m.c.leader = nil
	m.c.doLocked(func(now time.Time) { m.c.model.StopMaster(now) })
}

// serve handles the master's HTTP requests.
func (m *masterProcess) serve(w http.ResponseWriter, r *http.Request) {
	<-m.c.started // or an early client would see only some of the agents
	m.c.mu.Lock()
	leader := m.c.leader
	m.c.mu.Unlock()
	if leader == m {
		m.c.serveMaster(w, r)
		return
	}
	m.c.serveStandby(w, r)
}

// MasterAddr returns host:port of the leading master, or of the first one while none is elected.
func (c *Cluster) MasterAddr() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader != nil {
		return c.leader.addr
	}
	return c.masters[0].addr
}

// Masters returns host:port of all masters in order.
func (c *Cluster) Masters() []string {
	var all []string
	for _, m := range c.masters {
		all = append(all, m.addr)
	}
	return all
}

// KillMaster kills the master at host:port. The remaining masters, if any, elect a new leader.
func (c *Cluster) KillMaster(addr string) error {
	m, err := c.masterAt(addr)
	if err != nil {
		return err
	}
	return m.kill()
}

// RestartMaster restarts a killed master.
func (c *Cluster) RestartMaster(addr string) error {
	m, err := c.masterAt(addr)
	if err != nil {
		return err
	}
	return m.start()
}

func (c *Cluster) masterAt(addr string) (*masterProcess, error) {
	for _, m := range c.masters {
		if m.addr == addr {
			return m, nil
		}
	}
	return nil, fmt.Errorf("there is no master at %s", addr)
}

// leaderLocation returns the redirect target of standby masters, or "" while no master is elected.
func (c *Cluster) leaderLocation() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader == nil {
		return ""
	}
	return "//" + net.JoinHostPort(c.leader.info.GetHostname(), strconv.Itoa(int(c.leader.info.GetPort())))
}
