package placement

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/core/dedication"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Agent is an agent as the master describes it.
type Agent struct {
	ID, Host, URL string
	Attributes    Attributes
	Total         Amounts
	TotalPorts    []PortRange
	Active        bool
	Barred        Barred
	Maintenance   Window
	Images        Images
	// OtherRole has reserved all of the agent's CPUs or memory, or the first part of them; "" if some are left.
	OtherRole string
	// AllocatedMemory is used by the tasks and executors of our roles, in the unit of Amounts.
	AllocatedMemory int64
	Storage         *Storage
	// Roles has the further roles with a reservation there. Total, TotalPorts and Storage are for the own role.
	Roles []RoleSize
	// Allocated is used in roles that are the scheduler's, or may be. Neighbors has the rest.
	Allocated Amounts
	Neighbors Neighbors
}

// Window is a maintenance of an agent that is planned in Mesos, in Unix ms. The zero value means none.
// Until is 0 if it has no end.
type Window struct{ From, Until int64 }

// Attributes are the attributes of an agent as text, sorted by name.
type Attributes []Attribute

// Attribute is an attribute of an agent: rack=r1.
type Attribute struct{ Name, Value string }

// Attribute returns the value of an attribute.
func (a Attributes) Attribute(name string) (value string, ok bool) {
	for i := range a {
		if a[i].Name == name {
			return a[i].Value, true
		}
	}
	return "", false
}

// attributesOf returns the attributes in a record, which may be nil.
func attributesOf(rec *record.Agent) (all Attributes) {
	for pair := range slices.Chunk(rec.GetAttributes(), 2) {
		all = append(all, Attribute{pair[0], pair[len(pair)-1]})
	}
	return all
}

// agent is an agent that the master listed, that made an offer, or that runs tasks.
type agent struct {
	// A search reads these of each agent that it visits. They are adjacent since its time goes into cache misses.
	offers      []Offer
	free        Amounts
	role        string // see agents_roles.go
	barred      Barred // see updateBarred
	lastResort  bool   // see Placer.SetLastResort
	isSuspect   bool   // see Placer.SetSuspect
	images      Images
	dedications dedication.Set
	otherRole   string
	claim       *claim // nil if there is none
	placer      *Placer
	set         int // number of its set of attributes, see Placer.sets
	nports      int
	starts      startLimiter
	host        string

	id, url      string
	attributes   Attributes
	version      uint32 // identifies the agent with its host and set; 0 until it has them
	described    bool   // host, attributes and set have been set
	total        Amounts
	totalPorts   []PortRange
	active       bool // as reported by the master; true while unknown
	reactivated  bool // an offer has made it active since the master's last list
	listed       bool // in the master's last list
	registered   bool // listed or offered, and not removed since
	listedBarred Barred
	mesosBarred  Barred // barred, apart from a user's hold
	maintenance  Window
	failingUntil int64  // see Placer.NoteOutcome
	held         string // reason for a user's hold, "" if there is none

	shares     []*roleShare // nil without further roles; otherwise the own role comes first
	usedByRole map[string]Amounts
	apart      Amounts // see countApart
	parked     []Offer // of other roles
	takesTurns bool    // it is in Placer.turning

	neighbors  Neighbors
	sharedUse  Amounts // the part of neighbors.Used that is in the scheduler's roles
	volumeDisk Amounts // the part of used that is volumes
	changedAt  int64   // when a task was last launched or has ended there, Unix ms

	since        int64 // when the oldest offer came, Unix ms
	ports        []PortRange
	reserved     int // how many ports are reserved for the role; they come first in ports
	offeredIndex int // in Placer.offered, -1 if not there
	allIndex     int // index in Placer.all
	fresh        bool

	cached     int8 // how many of a class's downloads it has; 0 outside preferCached
	hasGPUs    bool // has GPUs
	offersGPUs bool // has GPUs and an offer

	lastFree   Amounts    // free when its offers were used or returned
	residents  []resident // live and launched tasks
	tasks      int        // live and launched
	used       Amounts
	usedPorts  int
	choosy     int // residents with Class.isChoosy
	allocation allocation
	batch      int    // 1 + index among the agents used in this pass, 0 if unused
	nextPort   uint32 // where the search for ports starts

	// vacatedBy has the classes of the production runs with a quota that have ended since its last offer.
	vacatedBy []*Class
	vacatedAt int64 // when the last of them ended, Unix ms

	nonProduction int   // residents
	victims       int   // residents that are stopping to make room
	minPriority   int32 // no resident has a lower one

	checkers  []checker
	holders   map[uint32]string // see portHolders
	sandboxes string            // common prefix of its tasks' sandbox paths
	lingering int               // executors waiting for another run
	program   string            // path of its copy of the executor, "" while unknown
	storage   agentStorage
	cleared   *clearance // nil unless withoutRivals has made it
}

func (a *agent) value(attribute string) (string, bool) {
	if constraint.IsHost(attribute) {
		return a.host, true
	}
	return a.attributes.Attribute(attribute)
}

// isOfUnknownSize reports whether the master has yet to show an agent's resources.
func (a *agent) isOfUnknownSize() bool { return a.total == Amounts{} && a.otherRole == "" }

// available returns the resources in an agent's offers, or else those that it should have free.
func (a *agent) available() Amounts {
	if len(a.offers) == 0 {
		return a.unused()
	}
	return a.free
}

// availablePorts is like available. Without offers, an agent whose ports are unknown has enough.
func (a *agent) availablePorts() (n int) {
	switch {
	case len(a.offers) > 0:
		return a.nports
	case len(a.totalPorts) == 0:
		return math.MaxUint16
	}
	for _, r := range a.totalPorts {
		n += int(r.Last-r.First) + 1
	}
	return max(n-a.usedPorts, 0)
}

func (p *Placer) sortedAgents() []*agent {
	if p.sorted == nil {
		p.sorted = slices.SortedFunc(slices.Values(p.all), func(a, b *agent) int {
			return cmp.Or(strings.Compare(a.host, b.host), strings.Compare(a.id, b.id))
		})
	}
	return p.sorted
}

// SyncAgents updates all agents from the master's list. It reports whether an agent joined or became active,
// also if its first offer came before the list.
func (p *Placer) SyncAgents(list []Agent) (joined bool) {
	p.EligibilityChanged = true
	p.ExpireStrays()
	for _, a := range p.agents {
		a.listed = false
	}
	for i := range list {
		known := &list[i]
		old := p.agents[known.ID]
		hasReturned := old == nil || !old.active || old.reactivated
		a := p.agent(known.ID, known.Host, known.URL)
		p.setAttributes(a, known.Host, known.Attributes)
		wasSetAside := a.otherRole != "" || a.shares != nil
		isResized := p.syncRoles(a, known)
		addsCapacity := known.Active && (hasReturned || isResized)
		joined = joined || addsCapacity
		if isResized && (wasSetAside || a.shares != nil) {
			p.Recheck(a.id)
		}
		a.active, a.listed, a.listedBarred = known.Active, true, known.Barred
		a.maintenance, a.reactivated = known.Maintenance, false
		a.storage.setAside = known.Storage.setAside()
		p.syncNeighbors(a, known)
		a.compareAllocated(known.AllocatedMemory, p.now)
		p.setImages(a, known.Images)
		wasBarred := a.barred != BarredNot
		a.updateBarred()
		if wasBarred && a.barred == BarredNot {
			p.Recheck(a.id)
		}
		a.starts.initLimit(a.total.CPUs)
		p.countGPUs(a)
	}
	for _, a := range slices.Clone(p.all) { // forgetUnused reorders it, and its order breaks ties
		a.registered = a.listed || a.registered && len(a.offers) > 0 // the list may be older than the offer
		a.active = a.active && a.registered
		if !a.listed {
			p.forgetUnused(a)
		}
	}
	return joined
}

// OccupiedAgents yields the IDs of the agents with tasks that are not unreachable.
func (p *Placer) OccupiedAgents(yield func(id string) bool) {
	seemsAlive := func(r resident) bool { return r.task.Record().State != record.TaskState_TASK_STATE_UNREACHABLE }
	for _, a := range p.all {
		if slices.ContainsFunc(a.residents, seemsAlive) && !yield(a.id) {
			return
		}
	}
}

// Size returns how many agents there are.
func (p *Placer) Size() int { return len(p.agents) }

// IsListed reports whether an agent was in the master's last list.
func (p *Placer) IsListed(agent string) bool {
	a := p.agents[agent]
	return a != nil && a.listed
}

// IsRegistered reports whether an agent was in the master's last list, or has made an offer that may be newer.
func (p *Placer) IsRegistered(agent string) bool {
	a := p.agents[agent]
	return a != nil && a.registered
}

// IsReplaced reports whether the master lists another agent at the address of one that it no longer has.
func (p *Placer) IsReplaced(id string) bool {
	old := p.agents[id]
	if old == nil || old.registered {
		return false
	}
	return slices.ContainsFunc(p.agentsOn(old.host), func(a *agent) bool {
		return a.listed && a.active && a.url == old.url
	})
}

// agentsOn returns the agents with a host name.
func (p *Placer) agentsOn(host string) []*agent {
	all := p.sortedAgents()
	first, _ := slices.BinarySearchFunc(all, host, func(a *agent, host string) int { return cmp.Compare(a.host, host) })
	end := first
	for end < len(all) && all[end].host == host {
		end++
	}
	return all[first:end]
}

// IsLeaving reports whether an operator is taking an agent out of service, in Mesos or in Perigee. wall is the wall
// clock's time, Unix ms, which maintenance follows.
func (p *Placer) IsLeaving(agent string, wall int64) bool {
	a := p.agents[agent]
	return a != nil &&
		(a.held != "" || a.maintenance.From != 0 && (a.maintenance.Until == 0 || wall < a.maintenance.Until))
}

// Remove handles an agent that the master removed.
func (p *Placer) Remove(agent string) {
	if a := p.agents[agent]; a != nil {
		a.active, a.registered, p.EligibilityChanged = false, false, true
		p.hosts = nil
		p.forgetUnused(a)
	}
}

// InternSandboxRoot returns a shared copy of root, the common prefix of an agent's sandbox paths. It is long, so all
// tasks there use one string.
func (p *Placer) InternSandboxRoot(agent, root string) string {
	a := p.agents[agent]
	if a.sandboxes != root {
		a.sandboxes = strings.Clone(root)
	}
	return a.sandboxes
}

// Program returns the path of an agent's copy of the executor, "" if it is not known to have one.
func (p *Placer) Program(agent string) string { return p.agents[agent].program }

// SetProgram records where an agent keeps its copy of the executor, "" if it no longer has one.
func (p *Placer) SetProgram(agent, path string) {
	if a := p.agents[agent]; a.program != path {
		a.program = strings.Clone(path)
	}
}

// agent returns the agent with an id, and adds it if necessary.
func (p *Placer) agent(id, host, url string) *agent {
	a := p.agents[id]
	if a == nil {
		a = &agent{id: id, active: true, offeredIndex: -1, placer: p}
		var saved *record.Agent
		if p.savedAgent != nil {
			saved = p.savedAgent(id)
		}
		a.starts.set(saved.GetStartTurn())
		a.isSuspect = saved.GetSuspicion() != nil
		p.agents[id] = a
		a.allIndex = len(p.all)
		p.all = append(p.all, a)
		p.groupings, p.hosts, p.sorted = nil, nil, nil
		p.setAttributes(a, host, attributesOf(saved))
		p.restoreClaim(a)
	}
	if url != "" && url != a.url { // otherwise keep the old string, which its tasks share
		a.url = url
	}
	return a
}

// agentOrStandIn returns the agent with an id or, if it is unknown, one without tasks on its machine.
func (p *Placer) agentOrStandIn(id, host string) *agent {
	if a := p.agents[id]; a != nil {
		return a
	}
	return &agent{host: host, placer: p}
}

// forgetUnused drops an agent that the master does not have, once it has no tasks and no
// offers.
func (p *Placer) forgetUnused(a *agent) {
	if a.tasks == 0 && len(a.offers)+len(a.parked) == 0 {
		p.noteMissing(a)
		delete(p.agents, a.id)
		p.withGPUs += boolDelta(a.hasGPUs, false)
		last := p.all[len(p.all)-1]
		p.all[a.allIndex], last.allIndex = last, a.allIndex
		p.all[len(p.all)-1] = nil
		p.all = p.all[:len(p.all)-1]
		p.groupings, p.hosts, p.sorted = nil, nil, nil
	}
}

// setAttributes updates the host name and the attributes of an agent.
func (p *Placer) setAttributes(a *agent, host string, attributes Attributes) {
	if a.host == host && a.described && slices.Equal(a.attributes, attributes) {
		return // as for nearly every offer
	}
	p.versions++
	a.described, a.version = true, p.versions
	var b strings.Builder
	for _, at := range attributes {
		b.WriteString(at.Name + "\x00" + at.Value + "\x00")
	}
	key := b.String()
	set, ok := p.sets[key]
	if !ok {
		set = len(p.sets)
		p.sets[key] = set
		p.examples = append(p.examples, attributes)
	}
	if a.host != host || a.set != set || a.attributes == nil {
		a.host, a.attributes, a.set, a.held, a.lastResort = host, attributes, set, p.held[host], p.lastResort[host]
		a.dedications = dedication.Of(p.Dedication, host, attributes.All)
		p.groupings, p.hosts, p.sorted = nil, nil, nil
		if a.tasks > 0 || attributes != nil && len(a.reservations()) > 0 {
			p.reindexAgent(a)
		}
	}
}

// LoadAgents sets the saved start times, attributes and dedications of the agents that were added before these were
// known.
func (p *Placer) LoadAgents() {
	for _, a := range p.all {
		saved := p.savedAgent(a.id)
		a.starts.set(saved.GetStartTurn())
		p.setAttributes(a, a.host, attributesOf(saved))
	}
	p.ApplyDedications()
}
