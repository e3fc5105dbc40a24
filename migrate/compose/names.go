package compose

import (
	"maps"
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
		if !callee.reportMentions(callers, services, names) {
			callee.reportCallers(callers, len(services))
		}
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

// Variables that have the name of a service by coincidence, as in POSTGRES_USER=app.
var (
	identityVariable = regexp.MustCompile(`(?i)user|pass|pwd|secret|name$|schema|role|mode$|env$|profile`)
	databaseVariable = regexp.MustCompile(`(?i).(db|database)$`)
)

// arguments returns the words of a command or a variable's value that may be the name of callee.
func (t text) arguments(callee *service) []string {
	value := t.value
	if t.isVariable() {
		var name string
		name, value, _ = strings.Cut(value, "=")
		isServer := defaultPorts[callee.imageName()] != 0
		if identityVariable.MatchString(name) || databaseVariable.MatchString(name) && !isServer {
			return nil
		}
	} else if !t.isCommand() && t.at != "healthcheck.test" {
		return nil
	}
	return strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(" \t\n,;=\"'[]", r) })
}

// portsIn returns the ports at which a text of s addresses callee by one of its names, and whether it does.
func (s *service) portsIn(t text, callee *service, n hostName) (_ []api.PortMapping, isCall bool) {
	t.value = imageLine.ReplaceAllString(t.value, "")
	matches, arguments := n.pattern.FindAllStringSubmatch(t.value, -1), t.arguments(callee)
	if len(matches) == 0 && (s == callee || !slices.Contains(arguments, n.name)) {
		return nil, false
	}
	var ports []int
	for _, match := range matches {
		if port := parsePort(match[1]); port != 0 {
			ports = append(ports, port)
		}
	}
	if len(ports) > 0 {
		return tcpPorts(ports), true
	}
	ports, isCertain := s.pairedPorts(t, n.name)
	isWholeValue := t.isVariable() && len(arguments) == 1
	switch lower, name := strings.ToLower(t.value), strings.ToLower(n.name); {
	case len(matches)+len(ports) == 0 && !isWholeValue:
		return nil, false
	case isCertain:
		return tcpPorts(ports), true
	case strings.Contains(lower, name+":$"): // the port is in a variable
	case strings.Contains(lower, "http://"+name):
		return tcpPorts(append(ports, 80)), true
	case strings.Contains(lower, "https://"+name):
		return tcpPorts(append(ports, 443)), true
	}
	return append(tcpPorts(ports), s.likelyPorts(callee)...), true
}

// likelyPorts returns the ports for a call that names none. The program may have the host or the port built in.
func (s *service) likelyPorts(callee *service) []api.PortMapping {
	stems := slices.DeleteFunc([]string{stem(callee.From), stem(callee.imageName())},
		func(stem string) bool { return stem == "" })
	return append(callee.knownPorts(), tcpPorts(s.variablePorts(stems...))...)
}

// connectTo records the ports at which s calls another service, and reports whether it does.
func (s *service) connectTo(callee *service, names []hostName) bool {
	_, isCaller := s.config.DependsOn[callee.From]
	var ports []api.PortMapping
	for _, t := range s.texts {
		for _, n := range names {
			if found, isCall := s.portsIn(t, callee, n); isCall && s == callee {
				s.resolveOwnName(t.at, n.name)
			} else if isCall {
				isCaller, ports = true, append(ports, found...)
				s.reportRenamed(t.at, n.name, callee)
			}
		}
	}
	if !isCaller {
		return false
	}
	if len(ports) == 0 {
		ports = s.likelyPorts(callee)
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

const addPort = "add `ports: {NAME: {container: PORT, host: PORT}}` to %s"

// reportMentions asks about each word that may be the name of a service without callers, and reports whether it has.
func (s *service) reportMentions(callers, services []*service, names []hostName) (isMentioned bool) {
	for _, other := range services {
		for _, t := range other.texts {
			for _, n := range names {
				if len(callers) == 0 && other != s && slices.Contains(t.arguments(s), n.name) {
					isMentioned = true
					other.AddNote(migrate.Decide, t.at, "has the word `%s`: if that is a host, **it is not "+
						"reachable** until you "+addPort, n.name, s.Spec.Job)
				}
			}
		}
	}
	return isMentioned
}

func (s *service) reportCallers(callers []*service, services int) {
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
		caller.AddNote(migrate.Decide, "dns.listen",
			"an operator must set `dns.listen`, and the agents' resolver must "+
				"forward `%s` to it (`perigee dev --docker` needs neither): see docs/users/routing.md#dns",
			s.project.options.Domain)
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
