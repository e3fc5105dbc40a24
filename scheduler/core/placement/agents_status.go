package placement

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/core/dedication"
)

// Status is an agent as placement sees it.
type Status struct {
	ID, Host, URL string
	Attributes    Attributes
	Total         Amounts // zero if the master does not show it
	TotalPorts    []PortRange
	OtherRole     string       // see Agent
	Roles         []RoleStatus // nil without further roles; see In
	OfferRole     string
	RefusedRoles  []string // see Placer.RefusedRoles
	Dedications   dedication.Set
	Intruders     []string // the IDs of the tasks that Placer.Intruders has there
	Neighbors     Neighbors
	Offered       Amounts
	Holds         bool    // has an offer
	Ports         int     // on offer
	Used          Amounts // by Perigee's tasks, including their executors, or reserved for them
	Storage       *Storage
	Tasks         int
	Lingering     int // executors waiting for another run
	Active        bool
	Barred        Barred
	Held          string // reason for a user's hold, "" if there is none
	Maintenance   Window
	Images        Images
	Claims        []Claim
	MesosBarred   Barred // Barred, apart from a user's hold
	Drain         DrainStage
	HeldFor       []api.Holder        // its claim, and the places that it keeps
	Preemptible   bool                // production could preempt tasks or idle reservations outside production there
	Unregistered  bool                // known only from its tasks
	Retired       bool                // see Placer.SetRetired
	Reservations  []*ReservedInstance // of its machine
	BareVolumes   []BareVolume
	Headroom      Amounts  // see Placer.Headroom
	Production    []string // the stages that reservations yield to
}

// Claim means that the tasks of Job keep those of Others off all agents that have the same value of
// Attribute as this one.
type Claim struct{ Job, Others, Attribute string }

// Value returns the value of an attribute. The host name counts as one.
func (a *Status) Value(attribute string) (value string, ok bool) {
	if constraint.IsHost(attribute) {
		return a.Host, true
	}
	return a.Attributes.Attribute(attribute)
}

// UnschedulableReason returns why the agent gets no new tasks, "" if it does.
func (a *Status) UnschedulableReason() string {
	if a.Held != "" {
		return a.Held
	}
	if !a.Active && a.Barred == BarredNot {
		return noContact
	}
	return a.Barred.String()
}

// Agents returns all agents, sorted by host name and then id.
func (p *Placer) Agents() []Status {
	claims := map[string][]Claim{}
	for key, c := range p.affinities {
		if key.repeller != "" {
			for host := range c.hosts {
				claims[host] = append(claims[host],
					Claim{Job: key.repeller, Others: key.jobs, Attribute: key.attribute})
			}
		}
	}
	all, production := slices.Grow([]Status(nil), len(p.all)), &Class{Production: true}
	for _, a := range p.sortedAgents() {
		all = append(all, Status{ID: a.id, Host: a.host, URL: a.url, Attributes: a.attributes,
			Total: a.total, TotalPorts: a.totalPorts, Offered: a.free, OtherRole: a.otherRole,
			Holds: len(a.offers) > 0, Ports: a.nports, Tasks: a.tasks, Lingering: a.lingering,
			Used: a.used.Plus(a.storage.idle()), Storage: a.storage.listed,
			Active: a.active, Barred: a.barred, Held: a.held, Maintenance: a.maintenance, Images: a.images,
			Claims: claims[a.host], MesosBarred: a.mesosBarred, Drain: p.drains[a.host], Unregistered: !a.registered,
			Retired: p.retired[a.host], Reservations: a.reservations(), HeldFor: a.heldFor(),
			Preemptible: p.Preempts && (a.nonProduction > 0 || a.yieldedTo(production) != Amounts{}),
			Production:  p.ProductionStages, BareVolumes: p.bareVolumes[a.id], Headroom: p.Headroom,
			Dedications: a.dedications, Neighbors: a.knownNeighbors(), RefusedRoles: p.RefusedRoles})
		s := &all[len(all)-1]
		s.addRoles(a)
		for _, t := range a.intruders() {
			s.Intruders = append(s.Intruders, t.Record().Id)
		}
	}
	return all
}
