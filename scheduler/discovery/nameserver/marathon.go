package nameserver

import (
	"crypto/sha1"
	"encoding/base32"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// This file answers the names that Mesos-DNS gives the tasks of Marathon. For the app /shop/web they are:
//
//	web-shop.marathon.mesos                 A    the tasks' addresses
//	web-shop-HASH-AGENT.marathon.mesos      A    one task's; the target of its SRV records
//	_web-shop._tcp.marathon.mesos           SRV  all TCP ports
//	_http._web-shop._tcp.marathon.mesos     SRV  one port
//
// Each also exists with web.shop for web-shop, and below marathon.slave.mesos with the agents' addresses and ports.

// Apps finds Marathon's apps. *marathon.Server implements it.
type Apps interface {
	// Tasks returns the running tasks of the app with a name such as web-shop, and whether the app exists.
	Tasks(name string) ([]discovery.AppTask, bool)
	// IsLoaded reports whether the list of apps has been read. Until then, Tasks may know only Perigee's own.
	IsLoaded() bool
}

// Marathon configures the names of Marathon's apps.
type Marathon struct {
	Apps              Apps // nil if the server has no such names
	Framework, Domain string
	// Fallback has the addresses of Mesos-DNS, which gets the queries for names that are not those of an app.
	Fallback []string
}

// appZone is one of the two zones with the names of apps.
type appZone struct {
	name     string
	ofAgents bool
}

const maxLabel = 63

// HostLabel converts a name to a DNS label, as Mesos-DNS does.
func HostLabel(name string) string {
	label := strings.Trim(strings.Map(func(r rune) rune {
		switch {
		case 'a' <= r && r <= 'z', '0' <= r && r <= '9':
			return r
		case r == '-', r == '.', r == '_':
			return '-'
		}
		return -1
	}, strings.ToLower(name)), "-")
	if len(label) <= maxLabel {
		return label
	}
	head := strings.TrimRight(label[:maxLabel], "-")
	rest := strings.TrimLeft(label[maxLabel:], "-")
	return head + rest[:min(len(rest), maxLabel-len(head))]
}

// appZoneOf returns the zone of apps that contains a name, unless the server's own domain is more specific.
func (s *Server) appZoneOf(name string) (appZone, bool) {
	m := &s.Marathon
	zones := []appZone{{m.Framework + ".slave." + m.Domain + ".", true}, {m.Framework + "." + m.Domain + ".", false}}
	for _, z := range zones {
		isOwn := dns.IsSubDomain(s.zone, name) && len(s.zone) >= len(z.name)
		if m.Apps != nil && dns.IsSubDomain(z.name, name) && !isOwn {
			return z, true
		}
	}
	return appZone{}, false
}

// answerApps completes the response to a query in a zone of apps.
func (s *Server) answerApps(m *dns.Msg, z appZone) *dns.Msg {
	q, isLoaded := m.Question[0], s.Marathon.Apps.IsLoaded()
	name := strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(q.Name), z.name), ".")
	var isApp, exists bool
	if strings.HasPrefix(name, "_") {
		isApp, exists = s.answerAppPorts(m, z, name)
	} else {
		isApp, exists = s.answerAppAddresses(m, z, name)
	}
	if !isApp && len(s.Marathon.Fallback) > 0 {
		// Without the list, an empty response may be wrong: the name could be that of an app that has moved.
		if r := s.forward(q); r != nil && (isLoaded || len(r.Answer) > 0) {
			m.Authoritative, m.Rcode, m.Answer, m.Ns, m.Extra = true, r.Rcode, r.Answer, r.Ns, r.Extra
			return m
		}
		isLoaded = false
	}
	if !isLoaded && !exists || m.Rcode == dns.RcodeServerFailure {
		m.Rcode = dns.RcodeServerFailure
		return m
	}
	m.Authoritative = true
	if !exists && name != "" && !isProtocol(name) && q.Qtype != dns.TypeSRV { // as in Mesos-DNS
		m.Rcode = dns.RcodeNameError
	}
	if soa := s.soaRecord(z.name); name == "" && q.Qtype == dns.TypeSOA {
		m.Answer = []dns.RR{soa}
	} else if len(m.Answer) == 0 {
		m.Ns = []dns.RR{soa}
	}
	return m
}

// forward returns the response of the first fallback server that has one, or nil.
func (s *Server) forward(q dns.Question) *dns.Msg {
	for _, address := range s.Marathon.Fallback {
		client := dns.Client{Net: "tcp", Timeout: resolveTimeout} // so that the response is complete
		r, _, err := client.Exchange(new(dns.Msg).SetQuestion(q.Name, q.Qtype), address)
		if err == nil && (r.Rcode == dns.RcodeSuccess || r.Rcode == dns.RcodeNameError) {
			return r
		}
	}
	return nil
}

// zBase32 is the encoding of the hashes in the names of tasks.
var zBase32 = base32.NewEncoding("ybndrfg8ejkmcpqxot1uwisza345h769")

// taskSuffix returns the part of a task's name that tells it from the app's other tasks: HASH-AGENT.
func taskSuffix(t *discovery.AppTask) string {
	hash := sha1.Sum([]byte(t.ID))
	agent := t.Agent[strings.LastIndexByte(t.Agent, '-')+1:]
	if agent == "" { // the short hash alone may be ambiguous
		agent = zBase32.EncodeToString(hash[5:10])
	}
	return zBase32.EncodeToString(hash[:5])[:5] + "-" + strings.ToLower(agent)
}

// taskName returns the name of a task. If Mesos-DNS's name would be too long to be valid, the suffix comes first.
func taskName(app string, t *discovery.AppTask) string {
	name := app + "-" + taskSuffix(t)
	if len(name)-strings.LastIndexByte(name, '.')-1 > maxLabel {
		return taskSuffix(t) + "." + app
	}
	return name
}

// taskNames match the two forms of taskName, and capture the app.
var taskNames = []*regexp.Regexp{regexp.MustCompile(`^(.+)-\w{5}-\w+$`), regexp.MustCompile(`^\w{5}-\w+\.(.+)$`)}

// tasksNamed returns the tasks that the name of an app or of a task stands for.
func (s *Server) tasksNamed(name string) (tasks []discovery.AppTask, found bool) {
	if tasks, found = s.Marathon.Apps.Tasks(name); found {
		return tasks, true
	}
	for _, form := range taskNames {
		if m := form.FindStringSubmatch(name); m != nil {
			tasks, _ = s.Marathon.Apps.Tasks(m[1])
			i := slices.IndexFunc(tasks, func(t discovery.AppTask) bool { return taskName(m[1], &t) == name })
			if i >= 0 {
				return tasks[i : i+1], true
			}
		}
	}
	return nil, false
}

// locate shuffles tasks, and returns up to maxInstances of them with the addresses that each has in a zone.
func (s *Server) locate(m *dns.Msg, tasks []discovery.AppTask, z appZone) ([]discovery.AppTask, [][]net.IP) {
	rand.Shuffle(len(tasks), func(i, j int) { tasks[i], tasks[j] = tasks[j], tasks[i] })
	tasks = tasks[:min(len(tasks), maxInstances)]
	hosts := make([][]string, len(tasks))
	for i, t := range tasks {
		if hosts[i] = t.Addresses; z.ofAgents || len(t.Addresses) == 0 {
			hosts[i] = []string{t.Host}
		}
	}
	found, addresses := s.resolveHosts(m, slices.Concat(hosts...)), make([][]net.IP, len(tasks))
	for i := range hosts {
		for _, host := range hosts[i] {
			addresses[i] = append(addresses[i], found[host]...)
		}
	}
	return tasks, addresses
}

// answerAppAddresses answers for the name of an app or task. As in Mesos-DNS, that exists only while a task runs.
func (s *Server) answerAppAddresses(m *dns.Msg, z appZone, name string) (isApp, exists bool) {
	tasks, isApp := s.tasksNamed(name)
	_, addresses := s.locate(m, tasks, z)
	q, seen := m.Question[0], map[string]bool{}
	for _, ip := range slices.Concat(addresses...) {
		r := s.addressRecord(q.Name, ip)
		if !seen[ip.String()] && (q.Qtype == r.Header().Rrtype || q.Qtype == dns.TypeANY) {
			seen[ip.String()], m.Answer = true, append(m.Answer, r)
		}
	}
	return isApp, len(tasks) > 0
}

// portsName captures the port, if there is one, the app and the protocol.
var portsName = lazyregexp.New(`^(?:_([^._]+)\.)?_([^_]+)\._(tcp|udp)$`)

// answerAppPorts answers for the name of an app's ports.
func (s *Server) answerAppPorts(m *dns.Msg, z appZone, name string) (isApp, exists bool) {
	parts, q := portsName().FindStringSubmatch(name), m.Question[0]
	if parts == nil {
		return false, false
	}
	port, app, protocol := parts[1], parts[2], parts[3]
	tasks, isApp := s.Marathon.Apps.Tasks(app)
	tasks, addresses := s.locate(m, tasks, z)
	for i := range tasks {
		numbers := portNumbers(&tasks[i], z, port, protocol)
		exists = exists || len(numbers) > 0
		if len(numbers) == 0 || len(addresses[i]) == 0 || len(m.Answer) >= maxInstances ||
			q.Qtype != dns.TypeSRV && q.Qtype != dns.TypeANY {
			continue
		}
		target := taskName(app, &tasks[i]) + "." + z.name
		for _, n := range numbers {
			m.Answer = append(m.Answer,
				&dns.SRV{Hdr: s.header(q.Name, dns.TypeSRV), Weight: 1, Port: uint16(n), Target: target})
		}
		for _, ip := range addresses[i] {
			m.Extra = append(m.Extra, s.addressRecord(target, ip))
		}
	}
	return isApp, exists
}

// portNumbers returns a task's ports with a protocol and a name, or with any name if that is "". In the latter case,
// Mesos-DNS ignores the protocol in the zone of agents.
func portNumbers(t *discovery.AppTask, z appZone, name, protocol string) (numbers []int) {
	for _, p := range t.Ports {
		n, matches := p.Number, p.Protocol == protocol && (name == "" || HostLabel(p.Name) == name)
		if z.ofAgents {
			n, matches = p.OnHost, matches || name == ""
		}
		if matches && n != 0 && !slices.Contains(numbers, n) {
			numbers = append(numbers, n)
		}
	}
	return numbers
}
