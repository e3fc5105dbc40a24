package compose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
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

// addPorts adds the ports that other services call, and the published ones.
func (s *service) addPorts() {
	if s.Spec.Network != api.NetworkBridge {
		if len(s.config.Ports) > 0 {
			s.AddNote(migrate.Ignored, "ports", "they apply only in a bridge network, as before")
		}
		return
	}
	defer s.sortPorts()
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
			"offer it, and **it is open to all who reach the agent**. "+unlistedPort+": for another, "+addPort, m.Host,
			"this job")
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

// sortPorts puts the published ports first, because the first port becomes the variable PORT.
func (s *service) sortPorts() {
	position := func(name string) int {
		for i, p := range s.config.Ports {
			if int(p.Target) == s.Spec.PortMappings[name].Container {
				return i
			}
		}
		return len(s.config.Ports)
	}
	slices.SortStableFunc(s.Spec.Ports, func(a, b string) int { return position(a) - position(b) })
}

// reportPortVariable adds a note if the task gets the variable PORT, which Compose did not set.
func (s *service) reportPortVariable() {
	spec := s.Spec
	if s.config.Environment["PORT"] != nil || len(spec.Ports) == 0 || s.isKnownServer() {
		return
	}
	first, urgency := spec.PortMappings[spec.Ports[0]].Container, migrate.Changed
	if s.findPort(func(m api.PortMapping) bool { return m.Container != first }) != "" {
		urgency = migrate.Decide
	}
	s.AddNote(urgency, "PORT", "the task gets `PORT=%d`, unless its image sets that variable: if the program reads it "+
		"and must listen on another port, add `env_templates: {PORT: \"NUMBER\"}`", first)
}

// reportPortConflicts adds a note for each fixed port that several tasks need.
func reportPortConflicts(services []*service) {
	users := map[int][]*service{}
	for _, s := range services {
		for _, m := range s.Spec.PortMappings {
			if m.Host != 0 && s.Spec.Kind == api.KindService {
				users[m.Host] = append(users[m.Host], s)
			}
		}
	}
	for _, port := range slices.Sorted(maps.Keys(users)) {
		var names []string
		tasks := 0
		for _, s := range users[port] {
			names, tasks = append(names, s.name()), tasks+s.config.GetScale()
		}
		slices.Sort(names)
		if tasks < 2 {
			continue
		}
		for _, s := range users[port] {
			s.AddNote(migrate.Decide, "ports", "the tasks of %s all need the fixed port %d, so **they need at "+
				"least %d agents**: with fewer, write another number for `host`, and in the callers",
				listNames(names, ""), port, tasks)
		}
	}
}

var (
	loopback   = lazyregexp.New(`\b(localhost|127\.0\.0\.1)\b|\[::1\]`)
	dockerHost = lazyregexp.New(`\b(host\.docker\.internal|172\.17\.0\.1)\b`)
)

// reportHostCalls asks about calls to the machine on which Compose ran, since each task may now have another one.
func (s *service) reportHostCalls(services int) {
	const remedy = "and **may reach another job's server**: add the same `constraints: ['host = \"AGENT\"']` to all " +
		"jobs that must share a machine"
	usesHost, callsLoopback := s.config.NetworkMode == "host", false
	for _, t := range s.texts {
		callsLoopback = callsLoopback || t.at != "healthcheck.test" && loopback().MatchString(t.value)
		if name := dockerHost().FindString(t.value); name != "" {
			s.AddNote(migrate.Decide, t.at, "`%s` is at best the task's own agent, "+remedy, name)
		}
	}
	if usesHost && (services > 1 || callsLoopback) {
		s.AddNote(migrate.Decide, "network_mode", "nothing keeps the jobs on one agent, so a call to localhost goes "+
			"to whichever agent has the task, "+remedy)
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
