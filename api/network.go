package api

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Network is the network of a task's processes.
type Network string

// The networks.
const (
	NetworkHost   Network = "host"   // the agent's
	NetworkBridge Network = "bridge" // the container's own; ports of the agent are forwarded to it
	NetworkNone   Network = "none"   // only loopback
)

// Protocol is the transport protocol of a port.
type Protocol string

// The protocols.
const (
	ProtocolTCP  Protocol = "tcp"     // TCP (the default)
	ProtocolUDP  Protocol = "udp"     // UDP
	ProtocolBoth Protocol = "tcp+udp" // both, with the same number
)

// PortMapping has the numbers of a port that Perigee does not choose.
type PortMapping struct {
	// Port that the program listens on inside its container; by default the same as the agent's port.
	Container int `json:"container,omitempty" otherwise:"target,container_port,containerport"`
	// Fixed port of the agent, which must be among the ports that the agent offers. By default, Perigee assigns one. A
	// service keeps a fixed port during restarts and deploys, and in production during pauses. That outlasts a change
	// of leader within the scheduler's finished.keep_for, and always with a persistent volume.
	Host     int      `json:"host,omitempty" otherwise:"published,static,host_port,hostport"`
	Protocol Protocol `json:"protocol,omitempty"` // which traffic is forwarded to the container; tcp by default
	// Whether only the task's own processes use the port, as behind a proxy sidecar. The program may then listen on
	// loopback without a warning. This blocks no traffic.
	Private bool `json:"private,omitempty"`
}

// Protocols returns "tcp", "udp" or both.
func (m PortMapping) Protocols() []string {
	return strings.Split(string(cmp.Or(m.Protocol, ProtocolTCP)), "+")
}

// NetworkMode returns the network of the job's tasks. The default is bridge if the job has a container port or names a
// network, and else host.
func (s *Spec) NetworkMode() Network {
	if s.Network != "" {
		return s.Network
	}
	if s.NetworkName != "" {
		return NetworkBridge
	}
	for _, m := range s.PortMappings {
		if m.Container != 0 {
			return NetworkBridge
		}
	}
	return NetworkHost
}

// ListenPort returns the port that the program listens on, given the agent's port with the same name.
func (s *Spec) ListenPort(name string, host uint32) uint32 {
	return cmp.Or(uint32(s.PortMappings[name].Container), host)
}

// ImagePort returns the name of the port whose fixed number is the image's own ENV PORT, or "". image may be nil.
func (s *Spec) ImagePort(image *ImageConfig) string {
	for _, name := range s.Ports {
		number := cmp.Or(s.PortMappings[name].Container, s.PortMappings[name].Host)
		if number != 0 && image != nil && image.Env["PORT"] == strconv.Itoa(number) {
			return name
		}
	}
	return ""
}

// expandPorts expands the shorthand `ports: {http: 80, dns: 53/udp}` to a list of names and port_mappings. So ports is
// always a list for clients that read specs.
func expandPorts(tree *strict.Node) *strict.Node {
	ports := tree.Field("ports")
	if ports == nil || ports.Kind != strict.Map || tree.Field("port_mappings") != nil {
		return tree
	}
	names, mappings := &strict.Node{Kind: strict.List, At: ports.At}, &strict.Node{Kind: strict.Map, At: ports.At}
	for _, f := range ports.Fields {
		if f.Removed {
			continue
		}
		names.Items = append(names.Items, &strict.Node{Kind: strict.String, Text: f.Name, At: f.At})
		if f.Value.Scalar() {
			f.Value = expandPort(f.Value)
		}
		if f.Value.Kind != strict.Map || len(f.Value.Fields) > 0 {
			mappings.Fields = append(mappings.Fields, f)
		}
	}
	if tree = tree.With("ports", names); len(mappings.Fields) == 0 {
		return tree
	}
	return tree.With("port_mappings", mappings)
}

// expandPort expands 80 or 53/udp to the fields of a PortMapping.
func expandPort(scalar *strict.Node) *strict.Node {
	mapping := &strict.Node{Kind: strict.Map, At: scalar.At}
	number, protocol, ok := strings.Cut(scalar.Text, "/")
	if !ok {
		return mapping.With("container", scalar)
	}
	return mapping.With("container", &strict.Node{Kind: strict.String, Text: number, At: scalar.At}).
		With("protocol", &strict.Node{Kind: strict.String, Text: protocol, At: scalar.At})
}

// unexpandPortPath returns the path of a value as the user wrote it, if expandPorts has moved it.
func unexpandPortPath(path string, places strict.Locations) string {
	job, rest, ok := strings.Cut(path, "port_mappings")
	if ports, given := places[job+"ports"]; ok && given && ports.Value == places[job+"port_mappings"].Value {
		return job + "ports" + rest
	}
	return path
}

const maxPort = 65535

// checkNetwork checks the network and the port mappings.
func (p *problems) checkNetwork(s Spec) {
	p.checkNetworkName(s)
	p.forbid(s.Network == NetworkBridge && s.Image == "", "network", "only a task in an image can use bridge")
	if s.Network == NetworkNone {
		const reason = "with network: none, nothing outside the task can reach it"
		p.forbid(s.Kind == KindService && len(s.Ports) > 0, "ports", reason+", so it has no endpoints")
		p.forbid(s.Metrics != nil, "metrics", reason)
	}
	fixed := map[int]string{}
	names := slices.Sorted(maps.Keys(s.PortMappings))
	for _, name := range names[:p.checkCount("port_mappings", len(names), maxPorts)] {
		at, m := strict.Join("port_mappings", name), s.PortMappings[name]
		p.checkPortRef(at, name, s.Ports)
		p.checkPortMapping(at, m, &s)
		if other, taken := fixed[m.Host]; taken && m.Host != 0 {
			p.add(at+".host", m.Host, "%d is the fixed port of %s too: for TCP and UDP, use one port with "+
				"protocol: tcp+udp", m.Host, other)
		}
		fixed[m.Host] = name
	}
	p.checkTCPUsers(s)
}

var (
	networkModes = []string{string(NetworkHost), string(NetworkBridge), string(NetworkNone)}
	networkName  = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,127}$`)
)

// CheckNetworkName returns an error unless a name can be that of a user-defined Docker or CNI network.
func CheckNetworkName(name string) error {
	switch {
	case name == "default" || slices.Contains(networkModes, name): // Docker takes these for modes
		return fmt.Errorf("%q is a network mode, not the name of a network: a job sets the mode with network", name)
	case !networkName().MatchString(name):
		return fmt.Errorf("%q is not the name of a network: it must be up to 128 letters, digits, _, . and -",
			strict.Shorten(name))
	}
	return nil
}

// checkNetworkName checks network and network_name.
func (p *problems) checkNetworkName(s Spec) {
	mode := string(s.Network)
	if mode != "" && !slices.Contains(networkModes, mode) {
		p.add("network", mode, "%q is not known: it must be %s%s", strict.Shorten(mode), orList(networkModes),
			cmp.Or(didYouMean(mode, networkModes), "; to join a Docker or CNI network, set network_name"))
	}
	if s.NetworkName == "" {
		return
	}
	if err := CheckNetworkName(s.NetworkName); err != nil {
		p.add("network_name", s.NetworkName, "%v", err)
	}
	p.forbid(s.Image == "", "network_name", "only a task in an image can join a network")
	p.forbid(s.Network == NetworkHost || s.Network == NetworkNone, "network_name",
		"it implies network: bridge, but the job has network: "+mode)
}

func (p *problems) checkPortMapping(at string, m PortMapping, s *Spec) {
	p.checkOptionalRange(at+".container", m.Container, 1, maxPort)
	p.checkOptionalRange(at+".host", m.Host, 1, maxPort)
	p.checkEnum(at+".protocol", string(m.Protocol), string(ProtocolTCP), string(ProtocolUDP), string(ProtocolBoth))
	switch {
	case s.Network == NetworkNone:
		p.forbid(m.Host != 0, at+".host", "with network: none, nothing outside the task can reach it")
	case m.Container != 0 && (s.Image == "" || s.Network == NetworkHost):
		p.add(at+".container", m.Container, "needs an image and network: bridge, but the task uses its agent's "+
			"network: write {host: %d} for a fixed port there, or {} for an assigned one", m.Container)
	}
}

// checkTCPUsers rejects settings that would connect to a UDP port.
func (p *problems) checkTCPUsers(s Spec) {
	check := func(at, name string) {
		if s.PortMappings[name].Protocol == ProtocolUDP {
			p.add(at, name, "needs a TCP port, but %s is UDP only: use another port, or protocol: tcp+udp", name)
		}
	}
	checkHealth := func(at string, h *Health) {
		if h != nil && h.HTTP != nil {
			check(at+".http.port", h.HTTP.Port)
		}
		if h != nil && h.TCP != nil {
			check(at+".tcp.port", h.TCP.Port)
		}
		if h != nil && h.GRPC != nil {
			check(at+".grpc.port", h.GRPC.Port)
		}
	}
	checkHealth("health", s.Health)
	checkHealth("ready", s.Ready.Check())
	for i, c := range s.Sidecars[:min(len(s.Sidecars), maxProcesses)] {
		checkHealth(strict.Index("sidecars", i)+".health", c.Health)
	}
	if s.Stop != nil && s.Stop.HTTP != nil {
		check("stop.http.port", s.Stop.HTTP.Port)
	}
	if s.Metrics != nil {
		check("metrics.port", s.Metrics.Port)
	}
	if s.Balancer != nil && len(s.Ports) > 0 {
		check("balancer.port", cmp.Or(s.Balancer.Port, s.Ports[0]))
	}
}
