package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/hold"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// knowledge is what a leader has been told and has decided, durable or not. Its decisions are judged by this, since it
// learns of faults late.
type knowledge struct {
	*state
	agents  map[string]placement.Agent // by ID, as last listed
	offers  map[string]placement.Offer // by ID
	claims  map[string]claim           // by agent
	waiters map[string]*waiter         // by task
	drained map[slot]*drain            // instances with volumes that a drain has stopped, until they serve again

	displaced map[slot]*record.Task // stopped first, until the replacement is launched
	hosts     map[string]string     // by agent: those that are listed, or have made an offer
	absent    map[string]bool       // agents that are disconnected, or have not returned to a new master

	working map[core.Preflight]bool // by its last result

	isRoleWithdrawn bool // its settings lack the further role
	electedAt       time.Time
	drainingSince   map[string]time.Time // by host: when it has last begun a drain
}

func newKnowledge(w *world) *knowledge {
	return &knowledge{
		state: w.journal.clone(), agents: map[string]placement.Agent{}, offers: map[string]placement.Offer{},
		claims: map[string]claim{}, waiters: map[string]*waiter{}, drained: map[slot]*drain{},
		displaced: map[slot]*record.Task{}, hosts: map[string]string{}, absent: map[string]bool{},
		working: map[core.Preflight]bool{}, isRoleWithdrawn: w.isRoleWithdrawn, electedAt: w.now,
		drainingSince: map[string]time.Time{},
	}
}

func (k *knowledge) observeInput(in core.Input) {
	switch in := in.(type) {
	case core.Agents:
		clear(k.agents)
		clear(k.absent)
		clear(k.hosts)
		for _, o := range k.offers {
			k.hosts[o.Agent] = o.Host
		}
		for _, id := range in.Recovered {
			k.absent[id] = k.offered(id) == placement.Amounts{}
		}
		for _, a := range in.Agents {
			k.hosts[a.ID] = a.Host
			k.agents[a.ID], k.absent[a.ID] = a, !a.Active && a.Barred != placement.BarredDeactivated
		}
	case core.AgentRemoved:
		delete(k.agents, in.Agent)
		delete(k.hosts, in.Agent)
	case core.Offers:
		for _, o := range in.Offers {
			k.offers[o.ID], k.absent[o.Agent], k.hosts[o.Agent] = o, false, o.Host
		}
	case core.Request:
		if report, ok := in.Op.(core.ReportPreflight); ok {
			k.working[report.Preflight] = len(report.Failures) == 0
		}
	case core.Rescinded:
		delete(k.offers, in.Offer)
	case core.Disconnected, core.Subscribed:
		clear(k.offers)
		clear(k.waiters)
	}
}

func (k *knowledge) observeCall(call core.Call) {
	var used []string
	switch call := call.(type) {
	case core.Accept:
		used = call.Offers
	case core.Decline:
		used = call.Offers
	}
	for _, id := range used {
		delete(k.offers, id)
	}
}

// offered returns the resources in an agent's offers that are not reserved for volumes.
func (k *knowledge) offered(agent string) placement.Amounts {
	return k.offeredIn(agent, "").Plus(k.offeredIn(agent, furtherRole))
}

// offeredIn is like offered, for the offers in one role.
func (k *knowledge) offeredIn(agent, role string) (sum placement.Amounts) {
	for _, o := range k.offers {
		if o.Agent == agent && o.Role == role && o.Barred == placement.BarredNot {
			sum = sum.Plus(o.Free)
		}
	}
	return sum
}

// isUsable reports whether an agent certainly takes new tasks.
func (k *knowledge) isUsable(at site) bool {
	a := k.agents[at.id]
	return a.Active && a.Barred == placement.BarredNot && k.hold(at.host).Phase == hold.Active
}

// decision is one step of core, with the leader's knowledge after it.
type decision struct {
	*knowledge
	core.Ready
	c        *checks
	now      int64
	inputs   []core.Input
	previous map[string]core.Record // of the records that the step has written
	launched []*record.Task
	cached   *layout
}

// checkDecision checks a step's placements and stops. An entry may have several steps, which would hide their order.
func (c *checks) checkDecision(s *schedulerProcess, inputs []core.Input, ready core.Ready) {
	d := &decision{knowledge: s.knowledge, Ready: ready, c: c, now: s.coreAt, inputs: inputs,
		previous: make(map[string]core.Record, len(ready.Writes))}
	for _, in := range inputs {
		d.observeInput(in)
	}
	for _, wr := range ready.Writes {
		d.previous[wr.Key] = d.decoded[wr.Key]
		d.apply(wr)
		if t, ok := wr.Record.(*record.Task); ok && t.State == taskLaunching && d.taskBefore(t).GetLaunchedAt() == 0 {
			d.launched = append(d.launched, t)
			c.tasks.hasRunOn[jobHost{t.Job, t.Host}] = true
		}
	}
	d.traceEvents()
	d.observeOverlaps()
	d.observePulls()
	d.checkPlacements()
	d.checkDedications()
	d.checkRoles()
	d.checkNeighbors()
	d.checkBrokenAgents()
	d.checkClaims()
	d.checkOvertaking()
	d.checkStops()
	d.checkAutoscaling()
	d.checkKeptPlaces()
	d.checkUnreportedCrashes()
	for _, call := range ready.Calls {
		d.observeCall(call)
	}
}

func (d *decision) traceEvents() {
	if w := d.c.w; w.opts.Trace != nil {
		for _, e := range d.Events {
			w.trace("  %s %s/%d deploy %d %s%s %s %s %s",
				e.Type, e.Job, e.Instance, e.Deploy, e.Task, e.Object, e.Host, e.Reason, e.Message)
		}
	}
}

func (d *decision) layout() *layout {
	if d.cached == nil {
		d.cached = d.c.layoutOf(d.state)
	}
	return d.cached
}

// taskBefore returns a task as it was before the step, nil if the step has created it.
func (d *decision) taskBefore(t *record.Task) *record.Task {
	if m, written := d.previous[record.TaskKey(t.Id)]; written {
		t, _ = m.(*record.Task)
	}
	return t
}

// holdBefore returns the state of a machine's holds before the step.
func (d *decision) holdBefore(host string) hold.State {
	return holdIn(func(key string) core.Record {
		if m, written := d.previous[key]; written {
			return m
		}
		return d.decoded[key]
	}, host)
}

// sites returns the agents that the leader takes for registered.
func (d *decision) sites() (all []site) {
	for _, id := range slices.Sorted(maps.Keys(d.hosts)) {
		all = append(all, site{d.c.w.byHost[d.hosts[id]], id})
	}
	return all
}
