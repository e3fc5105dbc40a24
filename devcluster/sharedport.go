package devcluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"syscall"

	"github.com/perigee-sched/perigee/internal/network"
)

// sharedPort serves any number of simulated agents with one socket. It listens on all addresses of the loopback
// device, and a connection's local address selects the agent.
type sharedPort struct {
	listener net.Listener             // nil without agents
	agents   map[string]*agentProcess // by IP address; constant after Open
}

// add assigns an address to an agent, and returns the port.
func (p *sharedPort) add(ip string, a *agentProcess) (port int, err error) {
	if p.listener == nil {
		p.listener, err = listenOnLoopback()
		if err != nil {
			return 0, fmt.Errorf("open the port of simulated agents: %w", err)
		}
		p.agents = map[string]*agentProcess{}
	}
	p.agents[ip] = a
	_, port = splitAddr(p.listener.Addr())
	return port, nil
}

func listenOnLoopback() (net.Listener, error) {
	if network.IsSimulated() {
		return network.Listen(":0")
	}
	config := net.ListenConfig{Control: bindToLoopback}
	return config.Listen(context.Background(), "tcp4", ":0")
}

// bindToLoopback hides a socket from other machines. Before Linux 5.7 it fails without root. They can then connect,
// but get no response, since no agent has the address that they use.
func bindToLoopback(_, _ string, socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) { _ = syscall.BindToDevice(int(fd), "lo") })
}

// ServeHTTP closes the connection unless a running agent has its address.
func (p *sharedPort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ip, _ := splitAddr(r.Context().Value(http.LocalAddrContextKey).(net.Addr))
	a := p.agents[ip]
	if a == nil || !a.isUp() {
		panic(http.ErrAbortHandler)
	}
	a.c.requireAuth(agentRealm, a.serve).ServeHTTP(w, r)
}
