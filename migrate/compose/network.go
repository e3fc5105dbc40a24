package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

const maxPorts = 100

func (s *service) setNetwork() {
	switch mode := s.config.NetworkMode; {
	case s.Spec.Image == "", mode == "host":
	case mode == "none":
		s.Spec.Network = api.NetworkNone
	case strings.Contains(mode, ":"):
		s.Spec.Network = api.NetworkBridge
		s.AddNote(migrate.Missing, "network_mode",
			"jobs share no network namespace, so localhost does not reach `%s`: "+
				"make this service one of that job's `sidecars`", mode)
	case mode == "", mode == "bridge", mode == "default":
		s.Spec.Network = api.NetworkBridge
	default:
		s.Spec.Network = api.NetworkBridge
		s.JoinNetwork("network_mode", mode)
	}
	for _, name := range s.config.NetworksByPriority() {
		if network := s.project.Networks[name]; bool(network.External) {
			s.JoinNetwork("networks."+name, network.Name)
		} else if name != "default" {
			s.AddNote(migrate.Changed, "networks."+name, "is not created, and no longer separates services: whoever "+
				"reaches an agent reaches its tasks' `ports`")
		}
	}
}

func protocolOf(name string) api.Protocol {
	if strings.EqualFold(name, "udp") {
		return api.ProtocolUDP
	}
	return ""
}

// addPorts adds the ports that other services call, and then the published ones.
func (s *service) addPorts() {
	if s.Spec.Network != api.NetworkBridge {
		if len(s.config.Ports) > 0 {
			s.AddNote(migrate.Ignored, "ports", "they apply only in a bridge network, as before")
		}
		return
	}
	for _, m := range s.calledPorts {
		m.Host = m.Container
		name := ""
		for _, p := range s.config.Ports {
			if int(p.Target) == m.Container {
				name = cmp.Or(name, p.Name)
			}
		}
		if !s.addPort(name, m) {
			return
		}
		s.AddNote(migrate.Decide, "ports", "port %d is fixed, so that other services reach it by name: agents must "+
			"offer it, only one task on each can have it, and **it is open to all who reach the agent**", m.Host)
	}
	for i, p := range s.config.Ports {
		at := fmt.Sprintf("ports[%d]", i)
		m := api.PortMapping{Container: int(p.Target), Protocol: protocolOf(p.Protocol)}
		host, err := strconv.Atoi(cmp.Or(p.Published, "0"))
		switch other := s.findPort(func(o api.PortMapping) bool { return o.Host == host }); {
		case err != nil || host != 0 && other != "" && s.Spec.PortMappings[other].Container != m.Container:
			s.AddNote(migrate.Decide, at, "gets an assigned port of the agent: %s is a range, or taken", p.Published)
		case host != 0 && other != "": // another service calls it, or it has both protocols
			m.Host = host
		case host != 0:
			m.Host = host
			s.AddNote(migrate.Prepare, at, "needs agents that offer port %d: for an assigned one, remove `host`", host)
		}
		if p.Protocol == "sctp" {
			s.AddNote(migrate.Missing, at, "becomes TCP: a port has tcp, udp or tcp+udp")
		}
		if !s.addPort(p.Name, m) {
			return
		}
	}
}

func (s *service) findPort(matches func(api.PortMapping) bool) string {
	for _, name := range s.Spec.Ports {
		if matches(s.Spec.PortMappings[name]) {
			return name
		}
	}
	return ""
}

// addPort adds a port, unless one forwards the same numbers. It returns false if the job has no room for more.
func (s *service) addPort(name string, m api.PortMapping) bool {
	spec := s.Spec
	if same := s.findPort(func(o api.PortMapping) bool {
		return o.Container == m.Container && (o.Host == m.Host || m.Host == 0)
	}); same != "" {
		if old := spec.PortMappings[same]; old.Protocol != m.Protocol {
			old.Protocol = api.ProtocolBoth
			spec.PortMappings[same] = old
		}
		return true
	}
	if len(spec.Ports) == maxPorts {
		s.AddNote(migrate.Missing, "ports", "a job has up to %d ports: the others are left out", maxPorts)
		return false
	}
	name = claim("port", cmp.Or(name, strconv.Itoa(m.Container)), spec.Ports)
	s.try("ports", func() {
		spec.Ports = append(spec.Ports, name)
		migrate.Put(&spec.PortMappings, name, m)
	})
	return true
}

// claim returns a name for a port or a volume that resembles old, and is not taken.
func claim(kind, old string, taken []string) string {
	const maxLength = 28 // leaves room for a number
	base := normalize(old)
	if base[0] <= '9' {
		base = kind + "-" + base
	}
	base = strings.TrimRight(base[:min(len(base), maxLength)], "-")
	name := base
	for n := 2; slices.Contains(taken, name); n++ {
		name = base + "-" + strconv.Itoa(n)
	}
	return name
}
