package compose

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// In Compose, services reach each other by name at any port. Perigee's DNS has the job shop/prod/db as
// db.prod.shop.perigee, with its agent's address. So db:5432 keeps working if callers search that domain, and the
// agent forwards its own port 5432. This file works out who calls whom, and at which ports.

const (
	namesSubject = "service names"
	addPort      = "add the entry `NAME: {container: PORT, host: PORT}` to `ports` of %s (create `ports` if missing)"
	unlistedPort = "A call to a port that the job does not list **may reach another job** on its agent"
)

func connect(services []*service) {
	services = slices.DeleteFunc(slices.Clone(services), func(s *service) bool {
		return s.Spec.Network != api.NetworkBridge
	})
	hosts := indexHostNames(services)
	var doubts []mention
	clients := 0 // the services that may have addresses built in
	for _, s := range services {
		doubts = append(doubts, s.findCalls(hosts)...)
		if !s.isKnownServer() {
			clients++
		}
	}
	for _, m := range doubts {
		m.report()
	}
	if len(services) < 2 {
		return
	}
	for _, s := range services {
		s.searchDomain()
		switch {
		case s.Spec.Kind != api.KindService:
		case len(s.callers) > 0:
			s.reportCallers()
		case s.isKnownServer() && clients > 0:
			s.assumeCallers()
		case !s.isMentioned:
			s.reportNoCallers(clients > 1)
		}
	}
}

// hostName is a name that a service had in Compose's DNS.
type hostName struct {
	name    string
	service *service
}

// hostNames has the services by their names in lower case.
type hostNames map[string][]hostName

func indexHostNames(services []*service) hostNames {
	links := map[string][]string{}
	for _, s := range services {
		for _, link := range s.config.Links {
			if name, alias, ok := strings.Cut(link, ":"); ok {
				links[name] = append(links[name], alias)
			}
		}
	}
	hosts := hostNames{}
	for _, s := range services {
		if s.Spec.Kind != api.KindService {
			continue
		}
		c, aliases := s.config, links[s.From]
		for _, network := range slices.Sorted(maps.Keys(c.Networks)) {
			if c.Networks[network] != nil {
				aliases = append(aliases, c.Networks[network].Aliases...)
			}
		}
		for _, alias := range aliases { // an alias exists to be called, even if no text has it
			s.reportRenamed(namesSubject, alias, s)
		}
		names := append([]string{c.Name, c.ContainerName, c.Hostname}, aliases...)
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			key := strings.ToLower(name)
			hosts[key] = append(hosts[key], hostName{name, s})
		}
	}
	delete(hosts, "")
	return hosts
}

// mention is an argument that may be the name of a service, without other evidence of a call.
type mention struct {
	hostName
	caller *service
	at     string
}

func (m mention) report() {
	if callee := m.service; len(callee.callers) == 0 && !callee.isKnownServer() {
		callee.isMentioned = true
		m.caller.AddNote(migrate.Decide, m.at, "has the word `%s`: if that is a host, **it is not reachable** until "+
			"you "+addPort, m.name, callee.Spec.Job)
	}
}

// findCalls records the ports at which s calls other services, and returns the words that may be further calls.
func (s *service) findCalls(hosts hostNames) (doubts []mention) {
	ports := map[*service][]api.PortMapping{}
	for _, other := range s.needs {
		if other.Spec.Kind == api.KindService && other.Spec.Network == api.NetworkBridge {
			ports[other] = nil
		}
	}
	for _, t := range s.texts {
		scanned := t.scan(hosts)
		for _, n := range scanned.names {
			switch found, isCall := s.portsIn(scanned, n); {
			case isCall && n.service == s:
				s.resolveOwnName(t.at, n.name)
			case isCall:
				ports[n.service], n.service.isAddressed = append(ports[n.service], found...), true
				s.reportRenamed(t.at, n.name, n.service)
			case n.service != s && scanned.hasArgument(n):
				doubts = append(doubts, mention{n, s, t.at})
			}
		}
	}
	byName := func(a, b *service) int { return cmp.Compare(a.From, b.From) }
	for _, callee := range slices.SortedFunc(maps.Keys(ports), byName) {
		s.connectTo(callee, ports[callee])
	}
	return doubts
}

// portsIn returns the ports at which a text of s addresses a service by one of its names, and whether it does.
func (s *service) portsIn(t *scannedText, n hostName) (ports []api.PortMapping, isCall bool) {
	addresses := t.addresses[strings.ToLower(n.name)]
	if len(addresses) == 0 && (s == n.service || !t.hasArgument(n)) {
		return nil, false
	}
	for _, a := range addresses {
		if a.port != 0 {
			ports = append(ports, a.mapping(a.port))
		}
	}
	if len(ports) > 0 {
		return ports, true
	}
	numbers, isCertain := s.pairedPorts(t, n.name)
	if len(addresses)+len(numbers) == 0 && !t.isOneWord() {
		return nil, false
	}
	if len(addresses) == 0 {
		addresses = []address{{}}
	}
	for _, a := range addresses {
		found := tcpPorts(numbers)
		switch usual := map[string]int{"http": 80, "https": 443}[a.scheme]; {
		case isCertain:
		case usual != 0 && !a.hasVariablePort:
			found = append(found, api.PortMapping{Container: usual})
		default:
			found = append(found, s.likelyPorts(n.service)...)
		}
		for _, m := range found {
			m.Protocol = cmp.Or(m.Protocol, a.mapping(m.Container).Protocol)
			ports = append(ports, m)
		}
	}
	return ports, true
}

// likelyPorts returns the ports for a call that names none. The program may have the host or the port built in.
func (s *service) likelyPorts(callee *service) []api.PortMapping {
	stems := slices.DeleteFunc([]string{stem(callee.From), stem(callee.imageName())},
		func(stem string) bool { return stem == "" })
	return append(callee.knownPorts(), tcpPorts(s.variablePorts(stems...))...)
}

// connectTo records that s calls another service. Without ports, it guesses them.
func (s *service) connectTo(callee *service, ports []api.PortMapping) {
	if len(ports) == 0 {
		ports = s.likelyPorts(callee)
		s.reportRenamed(namesSubject, callee.From, callee)
	}
	callee.callers = append(callee.callers, s)
	callee.addCalledPorts(ports)
	if _, isOrdered := s.config.DependsOn[callee.From]; isOrdered {
		return
	}
	if callee.reaches(s, map[*service]bool{}) {
		s.AddNote(migrate.Decide, namesSubject, "it is deployed before %s, whose name does not resolve until that is "+
			"ready: if it cannot start without it, deploy both with --detach, one at a time", callee.From)
	} else {
		s.needs = append(s.needs, callee)
	}
}

func (s *service) addCalledPorts(ports []api.PortMapping) {
	if len(s.callers) <= 1 {
		ports = slices.Concat(ports, s.exposedPorts())
	}
	for _, m := range ports {
		if m.Protocol == "" && s.mayUseUDP(m.Container) {
			m.Protocol = api.ProtocolBoth
		}
		const protocols = 3 // beyond this many entries, addPort reports the limit anyway
		if len(s.calledPorts) <= protocols*maxPorts && !slices.Contains(s.calledPorts, m) {
			s.calledPorts = append(s.calledPorts, m)
		}
	}
}

func (s *service) reportRenamed(at, name string, callee *service) {
	if !strings.EqualFold(name, callee.name()) {
		s.AddNote(migrate.Decide, at, "the host name `%s` no longer resolves: use `%s`", name, callee.name())
	}
}

// resolveOwnName lets a service reach itself before it is ready, and so before DNS has its name.
func (s *service) resolveOwnName(at, name string) {
	if s.Spec.Hostname == "" {
		s.try(at, func() { s.Spec.Hostname = name })
	} else if !strings.EqualFold(s.Spec.Hostname, name) {
		s.AddNote(migrate.Decide, at, "a task reaches itself only by its `hostname`: write `%s` for `%s`",
			s.Spec.Hostname, name)
	}
}

// assumeCallers gives a known server its port, although no text has its address.
func (s *service) assumeCallers() {
	s.hasHiddenCallers = true
	s.addCalledPorts(s.knownPorts())
	s.reportRenamed(namesSubject, s.From, s)
	s.reportDNS()
}

// reportNoCallers asks about a service that no text names, since a program may have its address built in.
func (s *service) reportNoCallers(hasClients bool) {
	urgency := migrate.Changed
	if hasClients {
		urgency = migrate.Decide
	}
	s.AddNote(urgency, "ports", "the file does not show that another service connects to it. If one has its address "+
		"built in, "+addPort+", and use the job's name as the host. "+unlistedPort, "this job")
}

func (s *service) reportCallers() {
	var ports []string
	for _, p := range s.calledPorts {
		port := strconv.Itoa(p.Container)
		if p.Protocol != "" {
			port += "/" + string(p.Protocol)
		}
		if len(ports) < maxPorts {
			ports = append(ports, port)
		}
	}
	for _, caller := range s.callers {
		caller.reportDNS()
		if len(ports) == 0 {
			caller.AddNote(migrate.Decide, namesSubject, "**`%s` is not reachable**, because the file does not say at "+
				"which port: "+addPort+". "+unlistedPort, s.name(), s.Spec.Job)
		} else {
			caller.AddNote(migrate.Changed, namesSubject, "`%s` is reachable only at port %s: for another, "+addPort,
				s.name(), strings.Join(ports, ", "), s.Spec.Job)
		}
	}
}

func (s *service) reportDNS() {
	s.AddNote(migrate.Decide, "dns.listen", "an operator must set `dns.listen`, and the agents' resolver must "+
		"forward `%s` to it (`perigee dev --docker` needs neither): see docs/users/routing.md#dns",
		s.project.options.Domain)
}

func (s *service) searchDomain() {
	team, stage, _ := api.JobKey(s.Spec.Job).Split()
	if s.Spec.DNS == nil {
		s.Spec.DNS = &api.DNS{}
	}
	s.Spec.DNS.Search = slices.Insert(slices.DeleteFunc(s.Spec.DNS.Search, func(d string) bool { return d == "." }), 0,
		stage+"."+team+"."+s.project.options.Domain)
	s.AddNote(migrate.Changed, "dns_search", "`dns.search` has the domain of the other jobs, in place of the agent's "+
		"search domains")
}
