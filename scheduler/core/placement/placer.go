package placement

import (
	"container/heap"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Placer knows the agents, their offers and the pending tasks. In each step of core, call
// Begin, then report what happened, then call either Pass or Skip. After neither, new offers wait for the next Pass.
type Placer struct {
	queue
	// Quotas are Mesos's limits for the framework's roles.
	Quotas []Quota
	// WantsOffers means that more offers would help, because there is a new kind of demand or resources were freed. The
	// caller resets it when it requests offers.
	WantsOffers bool
	// EligibilityChanged means that the Eligibility of some agent may have changed. The caller resets it.
	EligibilityChanged bool
	// Defer, if set, reports whether a task must not be placed in this pass. The rest of its lane waits with it.
	Defer func(Task) bool
	// Full means that Defer is true for all remaining tasks of this pass. Pass resets it.
	Full bool
	// ProductionFirst is for how many placements of the next pass production goes ahead of the queue's order.
	ProductionFirst int
	// Reserver is needed for tasks that run on reservations.
	Reserver Reserver
	// Headroom is what the verification of a BareVolume needs.
	Headroom Amounts
	// RefusedRoles are the further roles that Mesos does not let the scheduler subscribe to.
	RefusedRoles []string
	// Overhead is what an executor needs.
	Overhead Amounts
	// ClusterLabel is the VolumeLabel.Cluster of the scheduler's volumes.
	ClusterLabel string
	// Preempts means that preemption is enabled.
	Preempts bool
	// ProductionStages lets a Trial tell whether its spec is in production.
	ProductionStages []string
	// OnHold, if not nil, must record in a task that an agent holds capacity for it.
	OnHold func(t Task, agent string)
	// ExpectsRoomUntil, if not nil, returns until when a task would rather wait than use a broken agent, Unix ms.
	ExpectsRoomUntil func(t Task, isSuspect bool) int64
	// PrefersCache, if not nil, reports whether a task goes where its downloads are, although none has failed.
	PrefersCache func(Task) bool
	// OnSearch, if not nil, is called before Pass looks for an agent for a task.
	OnSearch func(Task)
	// Visits counts the agents and tasks that explanations and searches for victims have examined, and the
	// matching of slow conditions.
	Visits   int
	versions uint32 // the latest agent.version

	now              int64  // Unix ms
	pass             uint64 // number of the current pass
	claims           []*claim
	repellingClaims  []*claim                       // those of preemptions for a class that apart concerns
	holdsDue         int64                          // see HoldCapacity
	heldBudgets      []*Budget                      // those with a hold
	quotaHoldsDue    int64                          // see HoldQuotas
	holdCursor       int                            // where the next search for an agent to hold starts
	reservations     map[string][]*ReservedInstance // by host name
	stopping         *ReservedInstance              // StopObstacle assumes that it is released
	kept             map[string][]*keptPlace        // by agent
	checksStop       bool                           // during CheckStop
	recordedHolds    []Task                         // see resumeHolds
	missing          []missingAgent                 // the oldest first
	retired          map[string]bool                // by host name
	portClaims       map[string][]portClaim         // by host name
	bareVolumes      map[string][]BareVolume        // by agent
	portReservations portReservations
	// savedAgent returns what an earlier leader knew about an agent, or nil.
	savedAgent func(id string) *record.Agent

	agents       map[string]*agent
	all          []*agent          // the same, in no particular order
	hosts        map[string]*agent // the same by host name, see agentAt; nil after agents have changed
	sorted       []*agent          // the same by host name and ID; nil after agents have changed
	agentByOffer map[string]*agent // agents by the ids of held offers
	// offered are the agents with held offers, in no particular order.
	offered []*agent
	// turning are the agents with further roles that have offers, and some that had.
	turning      []*agent
	useless      []string                      // see TakeUseless
	dedications  map[string]*record.Dedication // by selector
	strandings   map[*Class]*api.Diagnosis     // see Stranded; nil values for the classes that are not
	listingSince int64                         // see BeginListing
	// fresh are the agents with new offers since the last pass.
	fresh []*agent
	// sets numbers the distinct sets of attributes, to cache the results of constraints.
	sets     map[string]int
	examples []Attributes // by the number of the set
	cursor   int          // where the next search starts
	retryAt  int64        // see RetryAt
	// cachedOn has the agents that are known to have an image or an artifact, oldest first; see downloadsOf. Those that
	// were forgotten since have no offers.
	cachedOn map[string][]*agent
	// held has the reasons for users' holds on machines, by host name.
	held map[string]string
	// drains has the machines that are being drained, by host name.
	drains map[string]DrainStage
	// strays has, by agent and task, until when pinned tasks wait for a stray.
	strays map[string]map[string]int64
	// lastResort has the machines marked by SetLastResort, by host name.
	lastResort map[string]bool
	// failing has the agents whose last task has failed, oldest first; see NoteOutcome.
	failing []*agent
	// lingering has the executors that wait for another run, oldest first, and some that no longer wait.
	lingering              []*idleExecutor
	withGPUs, offeringGPUs int // how many agents have GPUs, and how many of them are in offered
	// groupings caches the agents grouped by the attributes that classes spread over. The keys separate
	// the attributes by commas. It is nil after agents have changed.
	groupings map[string]*grouping
	// affinities has the indexes for near and apart. affinityEpoch changes when some are dropped, and keptAffinities is
	// how many were left then. changes counts the changes in them.
	affinities                             map[affinityKey]*affinityIndex
	affinityList                           []*affinityIndex // in the order in which they were created
	affinityEpoch, keptAffinities, changes int
	siblingsByJob                          map[string]*Siblings // the tasks of each job with launched ones
	laidOut                                []*Siblings          // those with a layout
	placedOn                               record.AttributeSets
	// tied has the domains that a search considers equally good, by level.
	tied [api.MaxSpread + 1][]*domain
}

// New returns a Placer without agents. savedAgent may be nil.
func New(savedAgent func(id string) *record.Agent) *Placer {
	return &Placer{savedAgent: savedAgent, held: map[string]string{}, lastResort: map[string]bool{},
		agents: map[string]*agent{}, agentByOffer: map[string]*agent{}, sets: map[string]int{},
		drains: map[string]DrainStage{}, strays: map[string]map[string]int64{},
		reservations: map[string][]*ReservedInstance{}, retired: map[string]bool{},
		dedications:   map[string]*record.Dedication{},
		kept:          map[string][]*keptPlace{},
		cachedOn:      map[string][]*agent{},
		siblingsByJob: map[string]*Siblings{},
		portClaims:    map[string][]portClaim{},
		bareVolumes:   map[string][]BareVolume{},
		queue: queue{lanes: map[laneKey]*lane{}, shares: map[shareKey]*share{}, inRole: map[string]int{},
			sizeGroups: map[sizeGroupKey]*sizeGroup{}}}
}

// Begin starts a step. now is in Unix ms.
func (p *Placer) Begin(now int64) {
	p.now = now
	p.pass++
	if len(p.claims) > 0 {
		p.expireClaims()
	}
}

// Place is where a task runs.
type Place struct {
	Agent, Host, URL string
	Ports            []uint32          // one for each port of the spec
	Attributes       map[string]string // the agent's values of the attributes in its limits, spread and shares
	Executor         *Executor         // one that has run a task before, nil for a new one
	Docker           bool              // the task uses the Docker containerizer
	Use              int               // index in the result of Pass
}

// Use is an agent that a pass places tasks on, with all of its offers.
type Use struct {
	Agent  string
	Offers []string
}

// Pass places queued tasks on the held offers, in the order of the queue. Each task goes
// to the agent that leaves the least unused, away from its siblings. launch must save the
// place in the task's record.
func (p *Placer) Pass(launch func(Task, Place)) []Use {
	defer p.clearFresh()
	defer p.dropLayouts()
	p.retryAt, p.Full = 0, false
	if p.queued == 0 || len(p.offered) == 0 {
		return nil
	}
	p.resumeHolds()
	var used []*agent
	var tooLarge []Amounts
	var lastLane *lane
	firstCursor := p.cursor
	visitsByTeam, lastTeam, counted := map[string]int{}, "", p.Visits
	var served lane                    // the last one, as it was then
	overQuota := map[*Budget][]*lane{} // skipped since the last launch within that budget
	place := func(l *lane, t Task, cl *Class, a *agent, executor *Executor) bool {
		reserves := cl.isReserved() && (cl.binding == nil || !cl.binding.IsMet)
		if reserves && !p.reserve(t, cl, a) {
			return false
		}
		if a.batch == 0 {
			used = append(used, a)
			a.batch = len(used)
		}
		if !reserves {
			p.assign(t, cl, a, executor, launch)
		}
		if a.claim != nil && a.claim.class == l.class && (cl.need != Amounts{} || a.claim.need == Amounts{}) {
			a.claim.resize(a.claim.tasks - 1)
		}
		if len(cl.siblings.kept) > 0 {
			cl.useKept(a, t.Record().Instance, !reserves)
		}
		l.class.endWait(p.now)
		p.ProductionFirst--
		if len(overQuota) > 0 && !cl.isPrepaid() {
			p.markQuotaOvertaken(overQuota[cl.Budget])
			delete(overQuota, cl.Budget)
		}
		l.overtakenAt, l.quotaOvertakenAt, served = 0, 0, *l
		return true
	}
	p.hasRefilled = false
	h := p.candidates(p.fittingOverflow(), len(p.fresh) > 0, p.ProductionFirst > 0)
	for len(h.first) > 0 && !p.Full {
		if h.first[0].ahead && p.ProductionFirst <= 0 {
			h.restoreOrder()
		}
		l := h.first[0]
		t := l.head()
		if t == nil {
			h.skip()
			continue
		}
		l.class.priority = l.priority
		if l.pinned {
			h.skip()
			p.placePinned(l, place)
			continue
		}
		if l.class.siblings.isCapped() || p.Defer != nil && p.Defer(t) {
			l.class.blocked = false // it misses the fresh offers
			h.skip()
			continue
		}
		if p.Visits > counted {
			visitsByTeam[lastTeam] += p.Visits - counted
		}
		lastTeam, counted = l.class.Team, p.Visits
		if l.class.isSlow && visitsByTeam[lastTeam] >= passVisits {
			l.class.blocked, p.retryAt = false, p.now+1
			h.skip()
			continue
		}
		if l.class.overBudget() {
			overQuota[l.class.Budget] = append(overQuota[l.class.Budget], l)
			h.skip()
			continue
		}
		if size := p.sizeOf(l); l.running != size {
			l.running = size
			heap.Fix(&h.first, 0)
			continue
		}
		if p.OnSearch != nil {
			p.OnSearch(t)
		}
		if p.coarse && l != lastLane && l.class.isService {
			lastLane, p.cursor = l, firstCursor // services that sample the same agents share ACCEPTs
		}
		p.resolveAffinity(l.class)
		if l.class.isReserved() && !p.beginChoice(t) {
			h.skip()
			continue
		}
		if slices.ContainsFunc(tooLarge, l.class.need.covers) {
			l.class.startsLater = false
			l.class.block()
			h.skip()
			continue
		}
		a, executor, waits := p.choose(t, &tooLarge)
		if waits {
			h.skip()
			continue
		}
		if a == nil {
			l.class.block() // until an agent offers, or has started an executor
			h.skip()
			continue
		}
		if !place(l, t, l.class, a, executor) {
			h.skip()
		} else if l.class.HasSizes() || !l.class.isService {
			h.requeue()
		}
	}
	p.deferLanes(h.drain(), place)
	if p.hasRefilled { // with lanes that this pass may not have tried
		p.retryAt = p.now + 1
	}
	if len(used) > 0 {
		p.markOvertaken(&served)
	}
	uses := make([]Use, len(used))
	for i, a := range used {
		a.batch = 0
		left := a.free.CPUs > 0 && a.free.Memory > 0
		uses[i] = Use{Agent: a.id, Offers: p.release(a)}
		p.WantsOffers = p.WantsOffers || left && p.queued > 0
	}
	return uses
}

// placeFunc gives a task its turn on an agent, and reports whether that used the offers. The class may be bound.
type placeFunc func(*lane, Task, *Class, *agent, *Executor) bool

// deferLanes defers the lanes that a full pass has not reached, without the cost of sorting them.
func (p *Placer) deferLanes(lanes []*lane, place placeFunc) {
	for _, l := range lanes {
		switch t := l.head(); {
		case t == nil:
		case l.pinned:
			p.placePinned(l, place)
		case l.class.siblings.isCapped() || p.Defer(t):
			l.class.blocked = false
		}
	}
}

// assign takes a task out of the queue, and launches it on an agent. executor is nil for a new one.
func (p *Placer) assign(t Task, cl *Class, a *agent, executor *Executor, launch func(Task, Place)) {
	p.Dequeue(t)
	placed := p.allocate(a, cl)
	placed.Executor = executor
	if cl.isService && !t.Placement().pinned {
		p.layoutOf(cl).add(p.agentLocation(a, cl), true, 1)
	}
	launch(t, placed)
	state := t.Placement()
	state.reuses = executor != nil
	p.Occupy(t)
	if !state.reuses {
		state.position = int32(a.starts.inFlight)
	}
}

// Skip ends a step in which nothing can be placed.
func (p *Placer) Skip() { p.clearFresh() }

// allocate takes the resources for a task of a class from an agent's offers.
func (p *Placer) allocate(a *agent, cl *Class) Place {
	placed := Place{
		Agent:      a.id,
		Host:       a.host,
		URL:        a.url,
		Ports:      p.takePorts(a, cl),
		Docker:     a.images.Choose(cl.runtime) == api.ContainerizerDocker,
		Use:        a.batch - 1,
		Attributes: p.placedOn.Intern(a.valuesFor(cl)),
	}
	a.free = a.free.Minus(cl.need)
	return placed
}

// valuesFor returns the agent's values of the attributes in a class's limits, spread and shares.
func (a *agent) valuesFor(cl *Class) map[string]string {
	var values map[string]string
	for _, attribute := range cl.attributes {
		values = a.addValue(values, attribute)
	}
	// So that the next leader knows them before the master has listed the agent.
	for _, c := range cl.siblings.affinities {
		values = a.addValue(values, c.attribute)
	}
	return values
}

// addValue adds the agent's value of an attribute to values.
func (a *agent) addValue(values map[string]string, attribute string) map[string]string {
	if value, ok := a.value(attribute); ok && !constraint.IsHost(attribute) {
		if values == nil {
			values = map[string]string{}
		}
		values[attribute] = value
	}
	return values
}

// Occupy counts a launched task on its agent until Vacate.
func (p *Placer) Occupy(t Task) {
	rec, cl, state := t.Record(), t.Class(), t.Placement()
	a := p.agent(rec.Agent, rec.Host, rec.AgentUrl)
	p.count(t, a, 1)
	switch {
	case !awaitsRegistration(rec): // another leader launched it
		cl.timings.singleUse = true
	case !state.reuses:
		a.starts.inFlight++
		cl.starting++
		state.starting = true
	}
	if rec.RunningAt != 0 {
		p.RememberCached(t)
	}
	a.addResident(t)
	a.holdPorts(rec)
}

// Vacate stops counting a launched task that has ended.
func (p *Placer) Vacate(t Task) {
	cl := t.Class()
	if cl.siblings.isCapped() {
		cl.siblings.cappedAt = p.now
	}
	a := p.uncount(t)
	cl.timings.observeEnd(t.Record(), p.now)
	a.allocation.released = a.allocation.released.Plus(cl.TaskNeed())
	if cl.Production && cl.isLimitedByQuota() {
		a.vacatedBy = append(a.vacatedBy, cl)
		a.vacatedAt = p.now
	}
	if cl.namesPorts() || (a.holders != nil && cl.ports > 0) {
		a.releasePorts(t.Record())
		p.markFresh(a) // Mesos may have offered the ports before the update
		p.KeepPorts(t.Record(), cl)
	}
	cl.timings.singleUse = cl.timings.runTime == 0 // see AddLingering
	if !a.active && !a.registered {
		p.forgetUnused(a)
	}
}

// Unload undoes Track and Occupy before the first step, as if the task had never been loaded.
func (p *Placer) Unload(t Task) {
	p.forgetUnused(p.uncount(t))
	p.Untrack(t)
}

// uncount reverses the counts of Occupy, and returns the task's agent.
func (p *Placer) uncount(t Task) *agent {
	rec := t.Record()
	a := p.agent(rec.Agent, rec.Host, rec.AgentUrl)
	p.count(t, a, -1)
	p.releaseStart(t, a)
	a.removeResident(t)
	return a
}

// count adds n to the counts of a launched task.
func (p *Placer) count(t Task, a *agent, n int) {
	cl := t.Class()
	need := cl.need.Times(int64(n))
	a.tasks += n
	a.usedPorts += n * cl.ports
	a.countCheckers(cl.Job, cl.checkedPorts, n)
	a.used = a.used.Plus(need)
	t.Placement().share.running += n
	cl.running += n
	cl.siblings.live += n
	cl.spend(int64(n))
	if cl.isReserved() {
		a.storage.used = a.storage.used.Plus(need)
		a.volumeDisk.Disk += int64(n) * cl.volumes.root
	} else {
		p.countForRules(t.Record(), cl, n)
	}
	if cl.isChoosy {
		a.choosy += n
	}
	a.changedAt = p.now
	a.countInRole(cl, need)
}
