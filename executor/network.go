package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/health"
	"github.com/perigee-sched/perigee/executor/process"
)

// prepareBridge prepares a container in a bridge network, and returns the address to which its ports are forwarded.
func (c Config) prepareBridge(spec *api.Spec) (address string, err error) {
	own, err := ownAddresses()
	if err != nil {
		return "", fmt.Errorf("find the container's address: %w", err)
	}
	agent, _ := netip.ParseAddrPort(c.Agent.Endpoint)
	if !c.InDocker && (agent.Addr().IsLoopback() || slices.Contains(own, agent.Addr())) {
		return "", errors.New("the container has its agent's network instead of a bridge: " +
			"the agent needs the isolator network/cni")
	}
	if len(own) == 0 {
		return "", errors.New("the container has no address in its bridge network: check the network's configuration")
	}
	if err := process.AllowLowPorts(); err != nil {
		log.Print(err)
		for _, name := range spec.Ports {
			if port := spec.PortMappings[name].Container; port > 0 && port < 1024 && os.Getuid() != 0 {
				return "", fmt.Errorf("port %s is %d, and a port below 1024 %w", name, port, errNeedsRoot)
			}
		}
	}
	return own[max(slices.IndexFunc(own, netip.Addr.Is4), 0)].String(), nil
}

// ownAddresses returns the addresses at which others could reach the executor's network namespace.
func ownAddresses() (own []netip.Addr, err error) {
	all, err := net.InterfaceAddrs()
	for _, a := range all {
		prefix, _ := netip.ParsePrefix(a.String())
		if ip := prefix.Addr(); ip.IsGlobalUnicast() || ip.Is4() && ip.IsLinkLocalUnicast() {
			own = append(own, ip)
		}
	}
	return own, err
}

// leavesNetworkState reports whether the next run could find a container's bridge network changed. That namespace is
// the executor's, so it outlives the task. Routes, firewall rules and sysctls are too many to compare, so the
// capability to change them counts as a change.
func (t *task) leavesNetworkState() bool {
	const configures = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_SYS_ADMIN // which can make /proc/sys writable
	return t.container.address != "" && (t.isolation.Capabilities&configures != 0 || health.HasLingeringSockets())
}

// listenPorts returns the ports that the task's processes listen on, by name.
func (t *task) listenPorts() map[string]uint32 {
	ports := map[string]uint32{}
	for name, port := range t.definition.Ports {
		ports[name] = t.definition.Spec.ListenPort(name, port)
	}
	return ports
}

// dial connects to a TCP port of the task on loopback. If that is refused, it tries the address that gets traffic:
// the container's in a bridge network, and else the agent's.
func (t *task) dial(ctx context.Context, address string) (net.Conn, error) {
	if network := t.isolation.Network; network != nil {
		return network.Dial(ctx, address)
	}
	conn, err := health.Dial(ctx, address)
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return conn, err
	}
	host, port, _ := net.SplitHostPort(address)
	agent, _, _ := net.SplitHostPort(t.config.Agent.Endpoint)
	if other := cmp.Or(t.container.address, agent); other != host {
		return health.Dial(ctx, net.JoinHostPort(other, port))
	}
	return conn, err
}

// newPortWatcher returns nil unless the task has published ports: it is in a bridge network, or it is a service in
// the agent's network.
func (t *task) newPortWatcher() *health.PortWatcher {
	spec, numbers := &t.definition.Spec, t.listenPorts()
	isInBridge := t.container.address != ""
	isHostService := spec.Kind == api.KindService && spec.NetworkMode() == api.NetworkHost
	if len(spec.Ports) == 0 || !(isInBridge || isHostService) {
		return nil
	}
	var agent netip.AddrPort
	if !isInBridge {
		var err error
		if agent, err = netip.ParseAddrPort(t.config.Agent.Endpoint); err != nil {
			return nil // Mesos always gives an IP address
		}
	}
	var ports []health.Port
	for _, name := range spec.Ports {
		if spec.PortMappings[name].Private {
			continue
		}
		for _, protocol := range spec.PortMappings[name].Protocols() {
			ports = append(ports, health.Port{Name: name, Protocol: protocol, Number: uint16(numbers[name])})
		}
	}
	return health.NewPortWatcher(ports, agent.Addr(), t.reportPortProblem)
}
