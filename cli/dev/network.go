package dev

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/devcluster/docker"
)

// firstAssignedPort is the port from which the scheduler prefers to assign ports.
const firstAssignedPort = 31000

// fixedPorts returns the range of ports that all agents offer for fixed ports, with a comma, or "". If --first-port is
// lower, the scheduler would assign these too.
func (o *Options) fixedPorts() string {
	if !o.Docker || o.FirstPort < firstAssignedPort {
		return ""
	}
	return fmt.Sprintf("1-%d,", firstAssignedPort-1)
}

// network is a Docker network that replaces the default bridge, so that Docker resolves the names of services to their
// containers. The scheduler's DNS server cannot do that here: port 53 needs root, and containers cannot reach the
// agents' loopback addresses.
type network struct {
	engine       *docker.Client
	name, domain string
	print        func(line string)
	creating     sync.Mutex
}

func (o *Options) newNetwork() *network {
	sum := sha256.Sum256([]byte(o.Dir))
	return &network{engine: o.engine, name: fmt.Sprintf("perigee-dev-%x", sum[:6]), domain: o.settings.DNS.Domain,
		print: o.Print}
}

// attach moves the container of a task, which is named TEAM/STAGE/JOB/INSTANCE, from the default bridge to the network.
func (n *network) attach(ctx context.Context, task string, run *docker.Run) error {
	info := *run.Container.Docker // the cluster shares the original
	run.Container = new(*run.Container)
	run.Container.Docker = &info
	info.PortMappings = slices.DeleteFunc(slices.Clone(info.PortMappings),
		func(m mesos.ContainerInfo_DockerInfo_PortMapping) bool {
			address := net.JoinHostPort(run.PublishIP, strconv.Itoa(int(m.HostPort)))
			isTaken := m.HostPort < firstAssignedPort && isInUse(m.GetProtocol(), address)
			if isTaken {
				n.print("warning: another program has " + address + ", so only containers reach that port of " + task)
			}
			return isTaken
		})
	if info.GetNetwork() != mesos.ContainerInfo_DockerInfo_BRIDGE || run.HasNetworkParameter() {
		return nil
	}
	info.Parameters = append(slices.Clip(info.Parameters), mesos.Parameter{Key: "network", Value: n.name})
	if labels := strings.Split(task, "/"); len(labels) == 4 {
		slices.Reverse(labels)
		for _, name := range [][]string{labels, labels[1:]} {
			info.Parameters = append(info.Parameters,
				mesos.Parameter{Key: "network-alias", Value: strings.Join(name, ".") + "." + n.domain})
		}
	}
	n.creating.Lock()
	defer n.creating.Unlock()
	return n.engine.CreateNetwork(ctx, n.name) // each time, since `docker system prune` removes it while it is unused
}

func isInUse(protocol, address string) bool {
	if strings.EqualFold(protocol, "udp") {
		conn, err := net.ListenPacket("udp", address)
		if err == nil {
			conn.Close()
		}
		return errors.Is(err, syscall.EADDRINUSE)
	}
	l, err := net.Listen("tcp", address)
	if err == nil {
		l.Close()
	} else if errors.Is(err, syscall.EACCES) { // a privileged port, which the engine may still bind
		if conn, err := net.DialTimeout("tcp", address, time.Second); err == nil {
			conn.Close()
			return true
		}
	}
	return errors.Is(err, syscall.EADDRINUSE)
}

// remove removes the network after its containers have ended.
func (n *network) remove() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := n.engine.RemoveNetwork(ctx, n.name); err != nil {
		n.print("warning: the Docker network " + n.name + " remains: " + err.Error())
	}
}
