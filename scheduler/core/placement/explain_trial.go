package placement

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Trial predicts where the tasks of a spec would be placed, on agents in their current state. It is a separate Placer
// with one class, and one synthetic offer per agent of all its free resources. So its results and explanations match
// real placement.
//
// If an agent has no offer, everything that Perigee's tasks do not use counts as free.
// What other frameworks use there is not subtracted: it may be a part of their own reservations.
type Trial struct {
	placer   *Placer
	class    *Class
	overhead Amounts
	launched map[*record.Task]bool // counted tasks, and whether they stay
	mounts   map[[2]string]bool    // taken mount disks, by host and root

	olderClasses map[uint32]*Class // by deploy
}

// trialPorts stands for the unknown ports of an agent without an offer.
const trialPorts = 1 << 16

// NewTrial prepares to place the tasks of a valid spec, with or without its defaults.
// Each task needs overhead in addition.
func NewTrial(agents []Status, quotas []Quota, overhead Amounts, spec *api.Spec, runtime Runtime) (*Trial, error) {
	req, err := ParseRequirements(new(spec.WithDefaults()))
	if err != nil {
		return nil, err
	}
	cl, p := NewClass(req, runtime, 1, overhead, NewSiblings()), New(nil)
	var known []Agent
	var offers []Offer
	_, stage, _ := api.JobKey(spec.Job).Split()
	cl.Production = len(agents) > 0 && slices.Contains(agents[0].Production, stage)
	for i, a := range agents {
		a = a.In(cl.role)
		var roles []RoleSize
		if hasShare := cl.role != "" && len(a.Roles) == 1 && a.Roles[0].Role == cl.role; hasShare {
			roles = []RoleSize{{Role: cl.role, Total: a.Total, TotalPorts: a.TotalPorts}}
		}
		known = append(known, Agent{
			ID:         a.ID,
			Host:       a.Host,
			URL:        a.URL,
			Attributes: a.Attributes,
			Total:      a.Total,
			TotalPorts: a.TotalPorts,
			OtherRole:  a.OtherRole,
			Roles:      roles,
			Active:     a.Active,
			Barred:     a.Barred,
			Images:     a.Images,
		})
		offer := Offer{ID: fmt.Sprint(i), Agent: a.ID, Host: a.Host, URL: a.URL, Attributes: a.Attributes,
			Free: a.Offered, Barred: a.Barred}
		if roles != nil {
			offer.Role, offer.HasReservation = cl.role, true
		}
		if a.Storage != nil {
			offer.Storage = &Storage{Mounts: a.Storage.Mounts, Unreservable: a.Storage.Unreservable.Above(a.Used)}
		}
		ports := a.Ports
		if !a.Holds {
			offer.Free = a.Total.Minus(a.Used)
			ports = trialPorts
		}
		if ports > 0 {
			offer.Ports = []PortRange{{First: 1, Last: uint32(ports)}}
		}
		if a.Active && (a.Holds || a.Total != Amounts{}) {
			offers = append(offers, offer)
		}
	}
	p.AddOffers(offers)
	p.SyncAgents(known)
	p.clearFresh()
	if cl.namesPorts() { // see CountPorts
		for _, a := range p.all {
			a.ports, a.holders = []PortRange{{First: 1, Last: trialPorts}}, map[uint32]string{}
		}
	}
	p.Quotas = slices.Clone(quotas)
	for _, a := range agents {
		p.copyEligibility(&a)
		for _, c := range a.Claims {
			value, known := a.Value(c.Attribute)
			r := relation{jobs: c.Others, attribute: c.Attribute}
			p.countOnHost(p.affinityFor(r.claimKey(c.Job)), a.Host, value, known, 1)
		}
	}
	t := &Trial{placer: p, class: cl, overhead: overhead, launched: map[*record.Task]bool{},
		olderClasses: map[uint32]*Class{}}
	cl.Launched, t.mounts = maps.All(t.launched), map[[2]string]bool{}
	cl.IsMountTaken = func(host, root string) bool { return t.mounts[[2]string{host, root}] }
	for i := range agents {
		t.countReservations(&agents[i])
	}
	return t, nil
}

// Count adds a live task of the job to limits and spreading. The resources that it uses
// are already part of the agents' status. stays says whether it will stay after the
// changes in progress.
func (t *Trial) Count(task *record.Task, stays bool) {
	t.placer.layoutOf(t.class).add(t.placer.taskLocation(task, t.class), stays, 1)
	t.placer.countForRules(task, t.class, 1)
	t.launched[task] = stays
}

// CountOther counts a launched task of another job, for a spec that is near that job or apart from it.
func (t *Trial) CountOther(task *record.Task) { t.placer.countForRules(task, t.classOf(task.Job), 1) }

// classOf returns a class without rules for another job.
func (t *Trial) classOf(job string) *Class {
	s := t.placer.siblingsByJob[job]
	if s == nil {
		s = NewSiblings()
		s.job = job
	}
	return &Class{Job: job, siblings: s}
}

// StopObstacle is Placer.StopObstacle for a counted task with a spec. pin is the agent of its replacement, or "".
func (t *Trial) StopObstacle(old *record.Task, spec *api.Spec, pin string) string {
	stop := t.stopOf(old, spec)
	stop.Pin = pin
	return t.placer.StopObstacle(stop)
}

// CanOverlap is Placer.CanOverlap for a counted task.
func (t *Trial) CanOverlap(old *record.Task) bool { return t.placer.CanOverlap(t.class, old) }

// stopOf returns the stop of a task that its job can spare. spec may be nil.
func (t *Trial) stopOf(old *record.Task, spec *api.Spec) Stop {
	if t.olderClasses[old.Deploy] == nil && spec != nil {
		if req, err := ParseRequirements(new(spec.WithDefaults())); err == nil {
			t.olderClasses[old.Deploy] = NewClass(req, Runtime{}, old.Deploy, t.overhead, t.class.siblings)
		}
	}
	return Stop{Task: old, Class: cmp.Or(t.olderClasses[old.Deploy], t.class), Next: t.class}
}

// CountPorts marks the ports of all live tasks as taken. It reads the tasks only if the spec names port numbers.
func (t *Trial) CountPorts(tasks iter.Seq[*record.Task]) {
	if !t.class.namesPorts() {
		return
	}
	for task := range tasks {
		if a := t.placer.agents[task.Agent]; a != nil && !task.State.Terminal() {
			a.holdPorts(task)
		}
	}
}

// Expect records that another job has pending tasks, which may wait for this one.
func (t *Trial) Expect(spec *api.Spec) {
	other := &Class{Job: spec.Job, near: relations(spec.Near)}
	t.placer.order = append(t.placer.order, &lane{laneKey: laneKey{class: other}, n: 1})
}

// Vacate removes a counted task with the given spec.
func (t *Trial) Vacate(task *record.Task, stays bool, spec *api.Spec) {
	l := t.placer.layoutOf(t.class)
	l.add(t.placer.taskLocation(task, t.class), stays, -1)
	l.allowTier(0) // there is more capacity
	t.placer.countForRules(task, t.class, -1)
	delete(t.launched, task)
	if a := t.placer.agents[task.Agent]; a != nil && spec != nil {
		need := NeedsOf(spec).Plus(t.overhead)
		a.free = a.free.Plus(need)
		a.nports += len(task.Ports)
		a.releasePorts(task)
		t.chargeQuotas(need, -1)
	}
}

// chargeQuotas adds amounts to the use of the quotas, n times.
func (t *Trial) chargeQuotas(a Amounts, n int64) {
	for i := range t.placer.Quotas {
		if q := &t.placer.Quotas[i]; q.binds(t.class) {
			q.Used += n * q.amountIn(a)
		}
	}
}

// Place places one more task, and reports whether it fit.
func (t *Trial) Place() bool {
	cl := t.class
	if t.placer.exceededQuota(cl) != nil {
		return false
	}
	t.placer.resolveAffinity(cl)
	a := t.placer.find(cl, nil)
	if a == nil {
		return false
	}
	t.occupy(a)
	return true
}

// occupy adds a task to an agent.
func (t *Trial) occupy(a *agent) {
	cl := t.class
	t.Count(&record.Task{Agent: a.id, Host: a.host, PlacedOn: a.valuesFor(cl)}, true)
	a.free = a.free.Minus(cl.need)
	a.nports -= cl.ports
	for _, f := range cl.fixedPorts {
		a.holders[f.number] = cl.Job
	}
	t.chargeQuotas(cl.need, 1)
}

// copyEligibility gives an agent of a trial the state that the master's list lacks.
func (p *Placer) copyEligibility(s *Status) {
	a := p.agents[s.ID]
	a.registered, a.dedications, p.RefusedRoles = !s.Unregistered, s.Dedications, s.RefusedRoles
	if s.Barred == BarredHeld {
		a.mesosBarred, a.held = s.MesosBarred, s.Held
	}
	p.SetDrainStage(s.Host, s.Drain)
	p.SetRetired(s.Host, s.Retired)
}

// Eligibility returns whether an agent would have an instance of a per-agent service.
func (t *Trial) Eligibility(agent string) Eligibility { return t.placer.Eligibility(t.class, agent) }

// SetAsideReason returns how a role or a dedication keeps the spec off an agent that meets its constraints, as a
// predicate, or "".
func (t *Trial) SetAsideReason(agent string) string {
	a := t.placer.agents[agent]
	if f := t.class.setAsideRejects(a); f != fits && t.class.meets(a) {
		return t.class.diagnose(f, a)
	}
	return ""
}

// PlaceOn places a task that is pinned to an agent. It returns why the task does not fit, or "" if it does.
func (t *Trial) PlaceOn(agent string) (problem string) {
	p, a := t.placer, t.placer.agents[agent]
	p.prepareRules(t.class)
	if p.exceededQuota(t.class) != nil || p.rejectsPinned(t.class, a) != fits {
		return p.explainOn(t.class, agent)
	}
	t.occupy(a)
	return ""
}

// Explain returns the reason why one more task does not fit. held is the reason if all placement is blocked, otherwise
// "".
func (t *Trial) Explain(held string) api.PendingReason {
	reason := t.placer.Explain(t.class, held)
	if q := t.placer.exceededQuota(t.class); q != nil { // regardless of what agents have free
		reason.Summary, reason.Refused, reason.Nearest = q.describe(t.class.need), nil, ""
	}
	return reason
}

// Preferences describes how many agents meet the spec's preferences. It returns "" if there are none.
func (t *Trial) Preferences() string { return t.placer.preferenceText(t.class) }

// Warnings returns warnings if no known agent can run the spec.
func (t *Trial) Warnings() []string { return t.placer.Warnings(t.class) }

// Unmet returns the spec's constraints and conditions that no known agent meets, and the attributes in
// its limits, spread, near and apart that no agent has.
func (t *Trial) Unmet() []string {
	var unmet []string
	check := func(text string, meets func(*agent) bool) {
		for _, a := range t.placer.agents {
			if meets(a) {
				return
			}
		}
		unmet = append(unmet, text)
	}
	for _, con := range slices.Concat(t.class.constraints.all, t.class.shares.all) {
		check(con.String(), func(a *agent) bool { return matches(con, a) })
	}
	for _, l := range t.class.limits {
		check("has "+l.attribute, func(a *agent) bool { return a.has(l.attribute) })
	}
	for _, r := range slices.Concat(t.class.near, t.class.apart) {
		check("has "+r.attribute, func(a *agent) bool { return a.has(r.attribute) })
	}
	for _, attribute := range t.class.spread {
		check("has "+attribute, func(a *agent) bool { return a.has(attribute) })
	}
	return unmet
}

func matches(con constraint.Constraint, a *agent) bool { return con.Match(withHost{a}) }
