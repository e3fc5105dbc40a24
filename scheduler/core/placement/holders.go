package placement

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// maxHolders limits the result of Holders.
const maxHolders = 10

// Holders returns the jobs whose fixed ports, claims or idle reservations keep the queued tasks of a class out. Not
// everyone who sees the class may see them.
func (p *Placer) Holders(cl *Class) (all []api.Holder) {
	switch l := p.laneOf(cl); {
	case l == nil, len(p.claims)+len(p.reservations)+len(cl.fixedPorts) == 0:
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
		for _, port := range cl.fixedPorts {
			add(cl.ownerOf(a, port.number), fmt.Sprint("port ", port.number))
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
		add(a.claim.class.Job, a.claim.need.String()+" for a pending task")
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
