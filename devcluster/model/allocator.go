package model

import (
	"cmp"
	"slices"
	"strings"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
)

// allocator decides which framework gets which offers. It offers all free resources of an agent together, to the role
// with the smallest dominant share, and within it to the framework with the smallest, skipping frameworks that filter
// them. Reservations that this role cannot use go to the next one. It runs immediately when demand changes or agents
// join, and at the next multiple of the allocation interval when resources are returned or a filter expires.
type allocator struct {
	ma         *master
	due        bool      // run at the end of this step
	nextRun    time.Time // time of the next periodic run; zero if it would change nothing
	candidates *ordered[string, *slave]
	shares     map[shareKey]*share
	total      bag // scalar resources of all registered agents
}

type shareKey struct{ role, framework string }

// share is the allocation of one framework in one role, including offers.
type share struct {
	used  bag
	count int // number of offers and tasks; breaks ties
}

func (al *allocator) init(ma *master) {
	*al = allocator{ma: ma, candidates: newOrdered[string, *slave](), shares: map[shareKey]*share{}}
}

// scheduleNow schedules a run at the end of this step.
func (al *allocator) scheduleNow() { al.due = true }

// scheduleAfter schedules a run at the first interval after at.
func (al *allocator) scheduleAfter(at time.Time) {
	interval := al.ma.m.opts.AllocationInterval
	next := al.ma.started.Add(at.Sub(al.ma.started)/interval*interval + interval)
	if al.nextRun.IsZero() || next.Before(al.nextRun) {
		al.nextRun = next
	}
}

// addCandidate makes an agent a candidate for the next run if it has free resources.
func (al *allocator) addCandidate(s *slave) {
	if len(s.free) > 0 {
		al.candidates.set(s.id, s)
	}
}

func (al *allocator) addTotal(s *slave)    { al.total = al.total.add(s.total.quantities()) }
func (al *allocator) removeTotal(s *slave) { al.total = al.total.sub(s.total.quantities()) }

func (al *allocator) share(role, framework string) *share {
	key := shareKey{role, framework}
	s := al.shares[key]
	if s == nil {
		s = &share{}
		al.shares[key] = s
	}
	return s
}

func (al *allocator) acquire(f *framework, role string, plain bag) {
	s := al.share(role, f.id)
	s.used, s.count = s.used.add(plain.quantities()), s.count+1
}

func (al *allocator) release(f *framework, role string, plain bag) {
	s := al.share(role, f.id)
	s.used = s.used.sub(plain.quantities())
}

func (al *allocator) removeFramework(f *framework) {
	for key := range al.shares {
		if key.framework == f.id {
			delete(al.shares, key)
		}
	}
}

// dominantShare returns the dominant share: the largest fraction that used takes of any scalar resource of
// the cluster.
func (al *allocator) dominantShare(used bag) float64 {
	maxShare := 0.0
	for i := range used {
		if used[i].kind != mesos.SCALAR {
			continue
		}
		if total := al.total.scalar(used[i].name); total > 0 {
			maxShare = max(maxShare, float64(used[i].milli)/float64(total))
		}
	}
	return maxShare
}

// client is a framework in one of its roles that can get offers.
type client struct {
	framework *framework
	role      string
	offers    []mesos.Offer
	minimum   *mesos.OfferFilters_MinAllocatableResources // nil for the default of --min_allocatable_resources
}

// isAllocatable reports whether the resources suffice for an offer.
func (c *client) isAllocatable(b bag) bool {
	if c.minimum == nil {
		return b.scalar("cpus") >= 10 || b.scalar("mem") >= 32000
	}
	suffices := func(q mesos.OfferFilters_ResourceQuantities) bool {
		for name, amount := range q.Quantities {
			if b.scalar(name) < toMilli(amount.Value) {
				return false
			}
		}
		return true
	}
	return len(b) > 0 && (len(c.minimum.Quantities) == 0 || slices.ContainsFunc(c.minimum.Quantities, suffices))
}

// clients returns all clients, in the order in which the frameworks subscribed.
func (al *allocator) clients() []*client {
	var out []*client
	for _, f := range al.ma.frameworks.all() {
		if !f.active || f.state != connected {
			continue
		}
		for _, role := range f.roles {
			if !f.suppressed[role] {
				out = append(out, &client{framework: f, role: role,
					minimum: f.info.OfferFilters[role].MinAllocatableResources})
			}
		}
	}
	return out
}

// branchShare returns the dominant share and the number of allocations of all roles in a branch. See branches.
func (al *allocator) branchShare(branch string) (float64, int) {
	var used bag
	count := 0
	for key, s := range al.shares { // the sums do not depend on the order
		if !isWithin(key.role+ownBranch, branch) {
			continue
		}
		count += s.count
		for i := range s.used {
			if s.used[i].kind == mesos.SCALAR {
				used = used.add(s.used[i : i+1])
			}
		}
	}
	return al.dominantShare(used), count
}

// ownBranch is the suffix of the branch in which a role competes with its own children, as in Mesos's DRFSorter.
const ownBranch = "/."

// branches returns the siblings in the tree of roles at which the paths to two different roles part.
func branches(a, b string) (string, string) {
	x, y := strings.Split(a+ownBranch, "/"), strings.Split(b+ownBranch, "/")
	depth := 0
	for x[depth] == y[depth] {
		depth++
	}
	return strings.Join(x[:depth+1], "/"), strings.Join(y[:depth+1], "/")
}

// less orders clients as Mesos's sorters do: by the shares of their roles' branches, then of their frameworks.
func (al *allocator) less(a, b *client) bool {
	if a.role != b.role {
		left, right := branches(a.role, b.role)
		x, n := al.branchShare(left)
		y, k := al.branchShare(right)
		return cmp.Or(cmp.Compare(x, y), cmp.Compare(n, k), cmp.Compare(left, right)) < 0
	}
	s, t := al.share(a.role, a.framework.id), al.share(b.role, b.framework.id)
	if x, y := al.dominantShare(s.used), al.dominantShare(t.used); x != y {
		return x < y
	}
	return s.count < t.count
}

// allocateIfDue runs the allocator if demand changed in this step or the interval has passed.
func (ma *master) allocateIfDue() {
	al := &ma.alloc
	if !al.nextRun.IsZero() && !al.nextRun.After(ma.m.now) {
		al.nextRun, al.due = time.Time{}, true
	}
	if al.due {
		al.due = false
		ma.allocate()
		ma.sendInverseOffers()
	}
}

func (ma *master) allocate() {
	al := &ma.alloc
	clients := al.clients()
	if len(clients) == 0 {
		return
	}
	var expiry time.Time // when the first filter that prevented an offer expires
	for _, s := range al.candidates.all() {
		if s.reverted {
			s.recomputeFree()
		}
		if len(s.free) == 0 {
			al.candidates.delete(s.id)
			continue
		}
		if !s.active || !s.connected {
			continue
		}
		until := ma.offerAgent(clients, s)
		if len(s.free) == 0 {
			al.candidates.delete(s.id)
		}
		if !until.IsZero() && (expiry.IsZero() || until.Before(expiry)) {
			expiry = until
		}
	}
	if !expiry.IsZero() {
		al.scheduleAfter(expiry)
	}
	ma.sendOffers(clients)
}

// offerAgent offers an agent's free resources to as many clients as their reservations require. If filters hold some
// back, it returns the time at which the first of them expires.
func (ma *master) offerAgent(clients []*client, s *slave) time.Time {
	for len(s.free) > 0 {
		chosen, expiry := ma.alloc.choose(clients, s)
		if chosen == nil {
			return expiry
		}
		chosen.offers = append(chosen.offers, ma.offer(chosen, s).proto())
	}
	return time.Time{}
}

// choose returns the client that gets an agent's resources. If filters prevent any offer, it returns nil
// and the time at which the first of them expires.
func (al *allocator) choose(clients []*client, s *slave) (*client, time.Time) {
	var best *client
	var expiry time.Time
	for _, c := range clients {
		free := s.free.availableTo(c.role)
		if !c.isAllocatable(free) || best != nil && !al.less(c, best) || !isEligible(c.framework, s) {
			continue
		}
		if filtered, until := c.framework.isFiltered(al.ma.m.now, filterKey{c.role, s.id}, free); filtered {
			if expiry.IsZero() || until.Before(expiry) {
				expiry = until
			}
			continue
		}
		best = c
	}
	return best, expiry
}

// isEligible reports whether a framework may get offers of an agent. Agents with GPUs are reserved for frameworks with
// the GPU_RESOURCES capability.
func isEligible(f *framework, s *slave) bool {
	return s.total.scalar("gpus") == 0 || hasCapability(f.info, mesos.FrameworkInfo_Capability_GPU_RESOURCES)
}

// offer offers all free resources of an agent that the client may use.
func (ma *master) offer(c *client, s *slave) *offer {
	plain := s.free.availableTo(c.role).inOfferOrder(s.total)
	ma.alloc.acquire(c.framework, c.role, plain)
	o := &offer{id: ma.newOfferID(), framework: c.framework, slave: s, role: c.role, bag: plain.allocatedTo(c.role)}
	if len(plain) == len(s.free) {
		s.free = nil
	} else {
		s.free = s.free.sub(plain)
	}
	ma.offers[o.id] = o
	s.offers.set(o.id, o)
	c.framework.offers.set(o.id, o)
	return o
}

// sendOffers sends each framework a single event with the offers for all its roles.
func (ma *master) sendOffers(clients []*client) {
	for i, c := range clients {
		if i > 0 && clients[i-1].framework == c.framework {
			continue
		}
		var offers []mesos.Offer
		for _, d := range clients[i:] {
			if d.framework == c.framework {
				offers = append(offers, d.offers...)
			}
		}
		if len(offers) > 0 {
			ma.send(c.framework, &scheduler.Event{Type: scheduler.Event_OFFERS,
				Offers: &scheduler.Event_Offers{Offers: offers}})
		}
	}
}

// sendInverseOffers sends inverse offers to frameworks that use machines with planned maintenance.
//
// Mesos's allocator also generates inverse offers for inactive agents. The master drops them, but the allocator keeps
// waiting for responses. So a framework gets no new inverse offer when the agent is reactivated, unless the schedule is
// updated.
func (ma *master) sendInverseOffers() {
	if len(ma.schedule.Windows) == 0 {
		return
	}
	for _, f := range ma.frameworks.all() {
		if !f.active || f.state != connected {
			continue
		}
		var offers []mesos.InverseOffer
		for _, s := range ma.slaves.all() {
			if s.machine.unavailability == nil || !s.isUsedBy(f) || s.inversePending[f.id] {
				continue
			}
			if until, ok := f.inverseFilters[s.id]; ok && until.After(ma.m.now) {
				ma.alloc.scheduleAfter(until)
				continue
			}
			delete(f.inverseFilters, s.id)
			s.inversePending[f.id] = true
			if !s.active {
				continue
			}
			o := &inverseOffer{id: ma.newOfferID(), framework: f, slave: s}
			ma.inverseOffers[o.id] = o
			s.inverse.set(o.id, o)
			f.inverse.set(o.id, o)
			offers = append(offers, o.proto())
		}
		if len(offers) > 0 {
			ma.send(f, &scheduler.Event{Type: scheduler.Event_INVERSE_OFFERS,
				InverseOffers: &scheduler.Event_InverseOffers{InverseOffers: offers}})
		}
	}
}
