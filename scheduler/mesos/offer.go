package mesos

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// offer is the part of an outstanding offer that launches need.
type offer struct {
	agent     string
	host      string
	role      string // its name; "" from a master without MULTI_ROLE
	resources []mesos.Resource
}

// offerBook holds the outstanding offers of the subscription, by id.
type offerBook struct {
	mu     sync.Mutex
	offers map[string]*offer
}

func (b *offerBook) put(offers []mesos.Offer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.offers == nil {
		b.offers = make(map[string]*offer)
	}
	for i := range offers {
		o := &offers[i]
		b.offers[o.ID.Value] = &offer{agent: o.AgentID.Value, host: o.Hostname, role: o.AllocationInfo.GetRole(),
			resources: o.Resources}
	}
}

// take removes offers. missing has the ids of those that are not outstanding (any more).
func (b *offerBook) take(ids []string) (known []string, offers []*offer, missing []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range ids {
		o, ok := b.offers[id]
		if !ok {
			missing = append(missing, id)
			continue
		}
		delete(b.offers, id)
		known, offers = append(known, id), append(offers, o)
	}
	return known, offers, missing
}

// idsOn returns the offers of an agent.
func (b *offerBook) idsOn(agent string) (ids []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, o := range b.offers {
		if o.agent == agent {
			ids = append(ids, id)
		}
	}
	return ids
}

func (b *offerBook) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.offers = nil
}

func (b *offerBook) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.offers)
}

// isOfferedTo reports whether a resource of an offer is for any task of role. Offers of an old master, without
// MULTI_ROLE's allocation_info, are entirely for role.
func isOfferedTo(r *mesos.Resource, role string) bool {
	return isUsable(r) && volumeOf(r) == "" && (r.AllocationInfo == nil || r.AllocationInfo.GetRole() == role)
}

// dropForeign removes the reservations of a further role from an offer in a role below it.
func dropForeign(o *mesos.Offer, f *FrameworkOptions) {
	if len(f.FurtherRoles) > 0 {
		name := f.nameOf(o.AllocationInfo.GetRole())
		o.Resources = slices.DeleteFunc(o.Resources, func(r mesos.Resource) bool { return !f.isFor(&r, name) })
	}
}

func coreOffer(o *mesos.Offer, f FrameworkOptions) placement.Offer {
	name := f.nameOf(o.AllocationInfo.GetRole())
	ours := func(r *mesos.Resource) bool { return f.mayUse(r) && isOfferedTo(r, name) }
	isOnlyForRole := func(r mesos.Resource) bool { return f.isOnlyFor(&r, name) }
	reserved := portsOf(o.Resources, func(r *mesos.Resource) bool { return ours(r) && reservedFor(r) != "*" })
	others := portsOf(o.Resources, func(r *mesos.Resource) bool { return ours(r) && reservedFor(r) == "*" })
	return placement.Offer{
		ID:         o.ID.Value,
		Agent:      o.AgentID.Value,
		Host:       o.Hostname,
		URL:        agentURL(o.URL),
		Attributes: attributes(o.Attributes, o.Domain),
		Free:       sumResources(o.Resources, ours),
		Ports:      append(reserved, others...),
		Reserved:   len(reserved),
		Storage:    f.storageOf(o.Resources, ours),

		Role:           f.roleOf(name),
		HasReservation: name != f.Role && slices.ContainsFunc(o.Resources, isOnlyForRole),
	}
}

// agentURL returns the URL of an agent's API. It prefers the IP address, which needs no resolver.
func agentURL(u *mesos.URL) string {
	if u == nil {
		return ""
	}
	host := u.Address.GetIP()
	if host == "" {
		host = u.Address.GetHostname()
	}
	scheme := u.Scheme
	if scheme == "" {
		scheme = "http"
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(int(u.Address.Port)))
}

// attributes returns an agent's attributes as text. It adds the region and zone of the agent's fault
// domain, unless there are attributes with these names: Mesos offers remote agents to REGION_AWARE
// frameworks, which must be able to recognize them.
func attributes(attrs []mesos.Attribute, domain *mesos.DomainInfo) placement.Attributes {
	out := make(placement.Attributes, 0, len(attrs)+2)
	for i := range attrs {
		out = append(out, placement.Attribute{Name: attrs[i].Name, Value: attributeText(&attrs[i])})
	}
	if fault := domain.GetFaultDomain(); fault != nil {
		for _, a := range []placement.Attribute{
			{Name: "region", Value: fault.Region.Name}, {Name: "zone", Value: fault.Zone.Name},
		} {
			if _, ok := out.Attribute(a.Name); !ok {
				out = append(out, a)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b placement.Attribute) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// attributeText formats an attribute's value as on Mesos's command line: r1, 2.5, [1-5, 8-9], {a, b}.
func attributeText(a *mesos.Attribute) string {
	switch {
	case a.Text != nil:
		return a.Text.Value
	case a.Scalar != nil:
		return strconv.FormatFloat(fromMillis(toMillis(a.Scalar.Value)), 'f', -1, 64)
	case a.Ranges != nil:
		ranges := make([]string, len(a.Ranges.Range))
		for i, r := range a.Ranges.Range {
			ranges[i] = strconv.FormatUint(r.Begin, 10) + "-" + strconv.FormatUint(r.End, 10)
		}
		return "[" + strings.Join(ranges, ", ") + "]"
	case a.Set != nil:
		return "{" + strings.Join(a.Set.Item, ", ") + "}"
	}
	return ""
}
