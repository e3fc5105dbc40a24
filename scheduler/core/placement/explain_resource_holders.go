package placement

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// maxHolders limits the result of Holders.
const maxHolders = 10

// Holders returns the jobs whose fixed ports, claims, apart or idle reservations keep the queued tasks of a class out.
// Not everyone who sees the class may see them.
func (p *Placer) Holders(cl *Class) (all []api.Holder) {
	switch l := p.laneOf(cl); {
	case l == nil, len(p.claims)+len(p.kept)+len(p.reservations) == 0 && !cl.namesPorts() && !cl.hasAffinity():
	case l.pinned:
		for _, t := range l.tasks[:min(len(l.tasks), maxExplainedPins)] {
			if !l.has(t) {
				continue
			}
			if cl, a := p.pinnedClass(t); a != nil {
				all = cl.appendHolders(all, a, p.rejectsPinned(cl, a))
			}
		}
	default:
		p.prepareRules(cl)
		for _, a := range p.sortedAgents() {
			if len(all) < maxHolders {
				p.Visits++
				f, _ := cl.wouldReject(a)
				all = cl.appendHolders(all, a, f)
			}
		}
	}
	return all
}

// appendHolders appends the jobs because of which a filter rejects an agent.
func (cl *Class) appendHolders(all []api.Holder, a *agent, f filter) []api.Holder {
	add := func(job, holds string) {
		h := api.Holder{Job: job, Host: a.host, Holds: holds}
		if job != "" && job != cl.Job && len(all) < maxHolders && !slices.Contains(all, h) {
			all = append(all, h)
		}
	}
	switch {
	case f == byFixedPort:
		for _, port := range cl.namedPorts() {
			add(cl.ownerOf(a, port), fmt.Sprint("port ", port))
		}
	case f == byPorts:
		ports := map[string]int64{}
		for _, r := range a.residents {
			ports[r.class.Job] += int64(r.class.ports)
		}
		for _, r := range a.residents {
			if n := ports[r.class.Job]; n > 0 && n*maxHolders >= int64(len(a.portHolders())) {
				add(r.class.Job, Charge{Ports: n}.String())
			}
		}
	case f == byClaim:
		for _, h := range a.heldFor() {
			add(h.Job, h.Holds)
		}
		if c := cl.repellingClaim(a); c != nil {
			add(c.class.Job, "a slot for a pending task with anti-affinity (apart)")
		}
	case f == byApart && cl.binding != nil:
		add(cl.repellerOn(a).Job, "the host through anti-affinity (apart)")
	case f == byApart:
		for job, attribute := range cl.repellersOf(a) {
			add(job, "the "+attribute+" through anti-affinity (apart)")
		}
	case f.isCapacity():
		for _, r := range a.reservations() {
			if f == byDisk {
				add(r.At.Job, "reserved disk space")
			} else if r.Idle != (Amounts{}) {
				add(r.At.Job, r.Idle.String()+" in an idle reservation")
			}
		}
	}
	return all
}

// heldFor describes the claim on an agent, and the places that it keeps.
func (a *agent) heldFor() (all []api.Holder) {
	if c := a.claim; c != nil {
		all = append(all, api.Holder{Job: c.class.Job, Host: a.host, Holds: c.need.String() + " for a pending task"})
	}
	for _, place := range a.placer.kept[a.id] {
		k := place.Kept
		k.Occupant = nil
		all = append(all, api.Holder{
			Job: k.Class.Job, Host: a.host, Holds: k.need().Amounts.String() + " for an instance that is being replaced",
		})
	}
	return all
}

// repellersOf yields the jobs that a class must be apart from in the domains of an agent, with the attribute.
func (cl *Class) repellersOf(a *agent) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, c := range cl.siblings.repelledBy {
			if c.excludes(cl, a) && !yield(c.repeller, c.attribute) {
				return
			}
		}
		i := slices.IndexFunc(cl.apart, func(r relation) bool { return r.index.excludes(cl, a) })
		if i < 0 {
			return
		}
		p, c, first := a.placer, cl.apart[i].index, ""
		value, _ := a.value(c.attribute)
		p.Visits += len(p.siblingsByJob) * max(c.matchCost(), 1)
		for job, s := range p.siblingsByJob {
			if c.matches(job) && s.countsBy(p, c.attribute)[value] > 0 {
				first = min(cmp.Or(first, job), job)
			}
		}
		yield(first, c.attribute)
	}
}
