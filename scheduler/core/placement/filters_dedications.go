package placement

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/core/dedication"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// All yields the names and values of attributes.
func (a Attributes) All(yield func(name, value string) bool) {
	for _, at := range a {
		if !yield(at.Name, at.Value) {
			return
		}
	}
}

// Dedication returns the stored dedication with a selector, or nil.
func (p *Placer) Dedication(selector string) *record.Dedication { return p.dedications[selector] }

// NumDedications returns how many are stored.
func (p *Placer) NumDedications() int { return len(p.dedications) }

// SetDedication stores the dedication of a selector, or forgets it if d is nil. Call ApplyDedications after the last.
func (p *Placer) SetDedication(selector string, d *record.Dedication) {
	p.dedications[selector] = d
	if d == nil {
		delete(p.dedications, selector)
	}
}

// ApplyDedications updates the agents after SetDedication.
func (p *Placer) ApplyDedications() {
	p.EligibilityChanged = true
	for _, a := range p.all {
		wasDedicated := a.dedications != nil
		a.dedications = dedication.Of(p.Dedication, a.host, a.attributes.All)
		if wasDedicated || a.dedications != nil {
			p.Recheck(a.id)
		}
	}
}

// selectingAttributes returns the attributes of the constraints that an agent meets only with that attribute.
func selectingAttributes(constraints []constraint.Constraint) (names []string) {
	for _, con := range constraints {
		if con.NeedsAttribute() {
			names = append(names, con.Name())
		}
	}
	return names
}

// asksFor reports whether a class asks for the agents with some dedications. A per-agent service need not ask, nor a
// job that used the agents before they kept anybody off.
func (cl *Class) asksFor(set dedication.Set) bool {
	selects := func(attribute string) bool { return slices.Contains(cl.selecting, attribute) }
	isWanted := func(d *record.Dedication) bool {
		return selects(dedication.AttributeOf(d.Selector)) || slices.Contains(d.EarlierJobs, cl.Job)
	}
	namesAgents := selects(constraint.Host) || selects(api.DedicatedAttribute)
	return cl.wantsDedicated || cl.isPerAgent || namesAgents || slices.ContainsFunc(set, isWanted)
}

// mayUse reports whether a class may run on an agent with some dedications.
func (cl *Class) mayUse(set dedication.Set) bool {
	if set == nil {
		return !cl.wantsDedicated
	}
	return cl.asksFor(set) && set.Admits(cl.Job)
}

// setAsideRejects returns the filter by which a role or a dedication keeps a class off an agent, or fits. An instance
// whose volume is there has nowhere else to go, so dedications do not bind it.
func (cl *Class) setAsideRejects(a *agent) filter {
	switch {
	case cl.lacksRole(a):
		return byRole
	case cl.binding == nil && !cl.mayUse(a.dedications):
		return byDedication
	}
	return fits
}

// suits reports whether a class may ever use an agent, whatever runs there and whether or not it is held.
func (cl *Class) suits(a *agent) bool {
	return cl.meets(a) && (cl.setAsideRejects(a) == fits || cl.isReservedOn(a))
}

// dedicationText returns which agents a class needs, for users.
func (cl *Class) dedicationText() string {
	if cl.wantsDedicated {
		return "needs an agent that is dedicated to this job"
	}
	return "needs an agent that is open to it"
}

// dedicationProblem returns why the dedications of an agent keep a class off it, as a predicate.
func (cl *Class) dedicationProblem(a *agent) string {
	switch {
	case a.dedications == nil:
		return "is not dedicated"
	case !a.dedications.Admits(cl.Job):
		return "is dedicated to other jobs"
	}
	return "is dedicated, and the job does not ask for that with `dedicated: true`"
}

// intruders returns the tasks on an agent that its dedications would not let start there, by ID.
func (a *agent) intruders() (all []Task) {
	if a.dedications == nil {
		return nil
	}
	var last *Class // consecutive tasks are mostly of the same class
	mayStay := false
	for i := range a.residents {
		r := &a.residents[i]
		if r.class != last {
			last, mayStay = r.class, r.class.mayUse(a.dedications)
		}
		if !mayStay {
			all = append(all, r.task)
		}
	}
	slices.SortFunc(all, func(a, b Task) int { return cmp.Compare(a.Record().Id, b.Record().Id) })
	return all
}

// Intruders returns the tasks that were on agents before these were dedicated, by host.
func (p *Placer) Intruders() (all []Task) {
	for _, a := range p.sortedAgents() {
		all = append(all, a.intruders()...)
	}
	return all
}

// HasRoomFor reports whether some agent seems to have room for one more task of a class.
func (p *Placer) HasRoomFor(cl *Class) bool {
	p.prepareRules(cl)
	p.Visits += len(p.all)
	return slices.ContainsFunc(p.all, func(a *agent) bool {
		f, _ := cl.wouldReject(a)
		return f.hasRoom()
	})
}
