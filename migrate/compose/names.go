package compose

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// In Compose, services reach each other by name at any port. Perigee's DNS has the job shop/prod/db as
// db.prod.shop.perigee, with its agent's address. So db:5432 keeps working if callers search that domain, and the
// agent forwards its own port 5432. This file works out who calls whom, and at which ports.

// defaultPorts has the ports of common servers, by the last part of the image's name. Compose files seldom list them.
var defaultPorts = map[string]int{
	"postgres": 5432, "postgresql": 5432, "postgis": 5432, "pgvector": 5432, "timescaledb": 5432,
	"mysql": 3306, "mariadb": 3306, "mongo": 27017, "mongodb": 27017, "cassandra": 9042,
	"redis": 6379, "valkey": 6379, "memcached": 11211, "rabbitmq": 5672, "nats": 4222,
	"elasticsearch": 9200, "opensearch": 9200, "zookeeper": 2181, "cp-zookeeper": 2181, "minio": 9000,
}

const namesSubject = "service names"

func connect(services []*service) {
	services = slices.DeleteFunc(slices.Clone(services), func(s *service) bool {
		return s.Spec.Network != api.NetworkBridge
	})
	for _, callee := range services {
		if callee.Spec.Kind != api.KindService {
			continue
		}
		var callers []*service
		names := callee.hostNames(services)
		for _, caller := range services {
			if caller.connectTo(callee, names) {
				callers = append(callers, caller)
			}
		}
		callee.reportCallers(callers, len(services))
	}
	if len(services) > 1 {
		for _, s := range services {
			s.searchDomain()
		}
	}
}

// hostName is a name that a service had in Compose's DNS.
type hostName struct {
	name string
	// pattern finds the name where it stands for a host. Its group is the port, if there is one.
	pattern *regexp.Regexp
}

func (s *service) hostNames(services []*service) (all []hostName) {
	c := s.config
	names := []string{c.Name, c.ContainerName, c.Hostname}
	for _, network := range slices.Sorted(maps.Keys(c.Networks)) {
		if c.Networks[network] != nil {
			names = append(names, c.Networks[network].Aliases...)
		}
	}
	for _, other := range services {
		for _, link := range other.config.Links {
			if alias, ok := strings.CutPrefix(link, c.Name+":"); ok {
				names = append(names, alias)
			}
		}
	}
	for i, name := range names {
		if name == "" || slices.Contains(names[:i], name) {
			continue
		}
		// Many services are named like their user or database, so the name alone is no evidence.
		const before = `(?://|@|(?:host|server|source|addr|ur[il]|endpoint|node|broker)\w*["']?[=: ]+|-h ?)["']?`
		quoted := regexp.QuoteMeta(name)
		all = append(all, hostName{name, regexp.MustCompile(
			`(?i)(?:(?:^|[^\w.-]|` + before + `)` + quoted + `:(\d{1,5})(?:$|[^\w@.])|` +
				before + quoted + `(?:$|[^\w.:@-]|:\$))`)})
	}
	return all
}

// imageLine matches the lines of a copied file in which postgres:17 is an image, not an address.
var imageLine = regexp.MustCompile(`(?m)^\s*(image:|FROM ).*$`)

// connectTo records the ports at which s calls another service, and reports whether it does.
func (s *service) connectTo(callee *service, names []hostName) bool {
	_, isCaller := s.config.DependsOn[callee.From]
	var ports []api.PortMapping
	for _, t := range s.texts {
		value := imageLine.ReplaceAllString(t.value, "")
		for _, n := range names {
			for _, match := range n.pattern.FindAllStringSubmatch(value, -1) {
				if s == callee {
					s.resolveOwnName(t.at, n.name)
					continue
				}
				isCaller = true
				if port, _ := strconv.Atoi(match[1]); port > 0 && port <= 65535 {
					ports = append(ports, api.PortMapping{Container: port})
				}
				s.reportRenamed(t.at, n.name, callee)
			}
		}
	}
	if !isCaller {
		return false
	}
	if len(ports) == 0 { // the program may have the name and the port built in
		ports = callee.knownPorts()
		s.reportRenamed(namesSubject, callee.From, callee)
	}
	callee.calledPorts = slices.Concat(callee.calledPorts, ports, callee.exposedPorts())
	if callee.reaches(s, map[*service]bool{}) {
		s.AddNote(migrate.Decide, namesSubject, "it is deployed before %s, whose name does not resolve until that is "+
			"ready: if it cannot start without it, deploy both with --detach, one at a time", callee.From)
	} else {
		s.needs = append(s.needs, callee)
	}
	return true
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

// knownPorts returns the ports at which the service probably listens.
func (s *service) knownPorts() (ports []api.PortMapping) {
	image, _, _ := strings.Cut(s.config.Image, "@")
	image, _, _ = strings.Cut(path.Base(image), ":")
	if port := defaultPorts[image]; port != 0 {
		ports = append(ports, api.PortMapping{Container: port})
	}
	for _, p := range s.config.Ports {
		ports = append(ports, api.PortMapping{Container: int(p.Target), Protocol: protocolOf(p.Protocol)})
	}
	return ports
}

func (s *service) exposedPorts() (ports []api.PortMapping) {
	for _, text := range s.config.Expose {
		numbers, protocol, _ := strings.Cut(text, "/")
		from, to, _ := strings.Cut(numbers, "-")
		first, _ := strconv.ParseUint(from, 10, 16)
		last, _ := strconv.ParseUint(to, 10, 16) // 0 without a range
		for port := max(first, 1); port <= max(first, last); port++ {
			ports = append(ports, api.PortMapping{Container: int(port), Protocol: protocolOf(protocol)})
		}
	}
	return ports
}

func (s *service) reportCallers(callers []*service, services int) {
	const addPort = "add `ports: {NAME: {container: PORT, host: PORT}}` to %s"
	if len(callers) == 0 && services > 1 {
		s.AddNote(migrate.Changed, namesSubject, "no other service seems to connect to it: if one does, "+addPort,
			"this job, and use the job's name as the host")
	}
	var numbers []string
	for _, p := range s.calledPorts {
		if number := strconv.Itoa(p.Container); len(numbers) < maxPorts && !slices.Contains(numbers, number) {
			numbers = append(numbers, number)
		}
	}
	for _, caller := range callers {
		caller.AddNote(migrate.Decide, namesSubject,
			"an operator must set `dns.listen`, and the agents' resolver must "+
				"forward `%s` to it: see docs/users/routing.md#dns", s.project.options.Domain)
		if len(numbers) == 0 {
			caller.AddNote(migrate.Decide, namesSubject, "**`%s` is not reachable**, because the file does not say at "+
				"which port: "+addPort, s.name(), s.Spec.Job)
		} else {
			caller.AddNote(migrate.Changed, namesSubject, "`%s` is reachable only at port %s: for another, "+addPort,
				s.name(), strings.Join(numbers, ", "), s.Spec.Job)
		}
	}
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
