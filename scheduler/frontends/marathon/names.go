package marathon

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/nameserver"
)

// dnsNames returns the names that Mesos-DNS gives the app /shop/web: web.shop and web-shop.
func dnsNames(id string) []string {
	parts := strings.Split(strings.TrimPrefix(id, "/"), "/")
	slices.Reverse(parts)
	name := strings.Join(parts, ".")
	return slices.Compact([]string{name, nameserver.HostLabel(name)})
}

// indexNames returns the apps by their names in DNS. Different IDs can have the same name, as /shop/web and /web-shop
// do. Like Mesos-DNS, it gives such a name the tasks of all, unless a job would join the app of another owner that way.
// Then the app that the old Marathon has keeps the name, or else the one whose ID has fewer parts.
func (b *builder) indexNames(entries []*entry, parts map[string][]part) map[string][]*entry {
	rank := func(e *entry) int {
		if b.inOld[e.ID] {
			return 0
		}
		return strings.Count(e.ID, "/")
	}
	byName := make(map[string][]*entry, 2*len(entries))
	ranked := slices.SortedStableFunc(slices.Values(entries), func(x, y *entry) int { return rank(x) - rank(y) })
	for _, e := range ranked {
		for _, name := range dnsNames(e.ID) {
			if holders := byName[name]; len(holders) > 0 && holders[0].owner != e.owner && !b.inOld[e.ID] {
				b.report(parts[e.ID][0].job, "it does not get the DNS name %s, which another owner's app has: "+
					"change marathon.id", name)
				continue
			}
			byName[name] = append(byName[name], e)
		}
	}
	return byName
}

// Tasks implements nameserver.Apps.
func (s *Server) Tasks(name string) (tasks []discovery.AppTask, exists bool) {
	snap := cmp.Or(s.partial.Load(), s.snapshot.Load())
	if snap == nil {
		return nil, false
	}
	for _, e := range snap.byName[name] {
		for _, t := range e.Tasks {
			if t.isRunning() {
				tasks = append(tasks, e.describe(t))
			}
		}
	}
	return tasks, len(snap.byName[name]) > 0
}

// IsLoaded implements nameserver.Apps.
func (s *Server) IsLoaded() bool { return s.snapshot.Load() != nil }

func (a *app) describe(t task) discovery.AppTask {
	out, ports := discovery.AppTask{ID: t.ID, Agent: t.AgentID, Host: t.Host}, *a.portList()
	if a.hasTaskAddresses() {
		for _, ip := range t.IPAddresses {
			out.Addresses = append(out.Addresses, ip.IPAddress)
		}
	} else if len(ports) == 0 { // old versions of Marathon have no definitions
		ports = make([]port, len(t.Ports))
	}
	for i, p := range ports {
		described := discovery.AppPort{Name: p.Name}
		if len(t.Ports) == len(ports) { // otherwise, it is unknown which ones are published
			described.Number, described.OnHost = t.Ports[i], t.Ports[i]
		}
		if len(out.Addresses) > 0 && p.ContainerPort != nil {
			described.Number = cmp.Or(*p.ContainerPort, described.OnHost)
		}
		for described.Protocol = range strings.SplitSeq(cmp.Or(p.Protocol, "tcp"), ",") {
			out.Ports = append(out.Ports, described)
		}
	}
	return out
}
