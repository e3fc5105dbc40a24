package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Explain returns the reason why the tasks of a class are pending: how many agents each filter rejects, counting only
// the first filter that rejects an agent. held is the reason if all placement is blocked, otherwise "".
func (p *Placer) Explain(cl *Class, held string) api.PendingReason {
	reason := api.PendingReason{Deploy: cl.Deploy, Agents: len(p.agents), Summary: held}
	switch {
	case held != "":
		return reason
	case len(p.agents) == 0:
		reason.Summary = "Mesos offers no agents to this framework"
		reason.Diagnosis = api.Diagnosis{Cause: "Mesos offers no agents to Perigee.", Consequence: StaysPending,
			NextStep: "Ask an operator to check the agents, and Perigee's role in Mesos.",
			Command:  "perigee agent list"}
		return reason
	}
	switch l := p.laneOf(cl); {
	case l == nil:
	case l.pinned:
		return p.explainPins(l)
	case p.Wait(l.head()) != "":
		reason.Summary = p.Wait(l.head())
		return reason
	}
	p.prepareRules(cl)
	var counts [numFilters]int
	var maxFree [numFilters]int64
	var examples [numFilters]*agent
	var nearest *agent
	shortest := int64(0)
	p.Visits += len(p.all)
	for _, a := range p.all {
		f, short := cl.wouldReject(a)
		counts[f]++
		examples[f] = cl.betterExample(f, examples[f], a)
		maxFree[f] = max(maxFree[f], cl.freeOn(a, f))
		if f == byCPUs || f == byMemory || f == byDisk || f == byPorts || f == byFreeGPUs && a.hasGPUs {
			if nearest == nil || short < shortest || short == shortest && a.host < nearest.host {
				nearest, shortest = a, short
			}
		}
	}
	if p.withGPUs == 0 {
		maxFree[byFreeGPUs] = noGPUs
	}
	for f := fits + 1; f < numFilters; f++ {
		if counts[f] > 0 {
			detail := cl.detail(f, maxFree[f]) + cl.example(f, examples[f])
			if counts[fits] == 0 && (f == byConstraint || f == byLimit) {
				detail += p.misspellingHint(cl)
			}
			reason.Refused = append(reason.Refused, api.Refusal{
				Filter: filterNames[f], Detail: detail, Agents: counts[f]})
		}
	}
	slices.SortStableFunc(reason.Refused, func(a, b api.Refusal) int { return cmp.Compare(b.Agents, a.Agents) })
	reason.Summary, reason.Fits = summary(reason, counts[fits]), counts[fits] > 0
	if text := p.preferenceText(cl); text != "" {
		reason.Summary += "; " + text
	}
	if i := slices.IndexFunc(p.claims, func(c *claim) bool { return c.class == cl && c.isActive() }); i >= 0 {
		reason.Summary += "; " + p.claims[i].describe()
	}
	if q := p.exceededQuota(cl); q != nil && counts[fits] == 0 {
		reason.Summary, reason.Refused = q.describe(cl.need), nil
		reason.Diagnosis = q.diagnose(cl.Job)
		return reason
	}
	if mayFitSoon := counts[fits]+counts[byOffer]+counts[byStarts] > 0; !mayFitSoon && len(reason.Refused) > 0 {
		reason.Diagnosis = p.diagnoseRefusals(cl, &counts)
	}
	if nearest != nil {
		f, _ := cl.wouldReject(nearest)
		reason.Nearest = fmt.Sprintf("%s: %s", nearest.host, cl.detail(f, cl.freeOn(nearest, f)))
	}
	return reason
}

// laneOf returns a lane of a class, or nil. It prefers an unpinned one, since pinned tasks have reasons of their own.
func (p *Placer) laneOf(cl *Class) (found *lane) {
	if l := cl.firstLane; l != nil && l.n > 0 && !l.pinned {
		cl.priority = l.priority
		return l
	}
	for _, l := range p.order {
		if l.class == cl && l.n > 0 && (found == nil || found.pinned && !l.pinned) {
			found, cl.priority = l, l.priority
		}
	}
	return found
}

// Wait returns why no capacity would help a task at present, or "".
func (p *Placer) Wait(t Task) string {
	if !t.Class().isReserved() {
		return ""
	}
	return p.Reserver.DemandOf(t).Wait
}

// nameOf names a job in a reason, which all who see the job of the class may read. Holders has the hidden names.
func (cl *Class) nameOf(job string) string {
	if record.SameStage(job, cl.Job) {
		return job
	}
	return "a job of another team or stage"
}

// firstByName returns the agent that sorts first. a may be nil.
func firstByName(a, b *agent) *agent {
	if a == nil || b.host < a.host || b.host == a.host && b.id < a.id {
		return b
	}
	return a
}

// betterExample returns the agent that says more about why a filter rejects both. a may be nil.
func (cl *Class) betterExample(f filter, a, b *agent) *agent {
	if f != byDedication || a == nil {
		return firstByName(a, b)
	}
	closeness := func(x *agent) int {
		isDedicated := x.dedications != nil
		return boolDelta(false, isDedicated) + boolDelta(false, isDedicated && x.dedications.Admits(cl.Job))
	}
	switch order := cmp.Compare(closeness(a), closeness(b)); {
	case order > 0:
		return a
	case order < 0:
		return b
	}
	return firstByName(a, b)
}

// example returns a suffix for a filter's detail that says why it rejects one agent, or "".
func (cl *Class) example(f filter, a *agent) string {
	if problem := cl.diagnose(f, a); problem != "" {
		return fmt.Sprintf(", but %s %s", a.host, problem)
	}
	return ""
}

// diagnose returns why a filter rejects an agent, as a predicate; "" if its detail says it all.
func (cl *Class) diagnose(f filter, a *agent) string {
	a = a.in(cl.role)
	if f == byRole {
		return cl.roleProblem(a)
	}
	if f == byDedication {
		return cl.dedicationProblem(a)
	}
	if f == byClaim {
		if k := cl.keeperOn(a); k != nil {
			return "keeps capacity for " + cl.nameOf(k.Class.Job)
		}
		if c := cl.repellingClaim(a); c != nil {
			return "is claimed for " + cl.nameOf(c.class.Job) + ", which this job must be apart from"
		}
		return fmt.Sprintf("keeps %s for %s", a.claim.need, cl.nameOf(a.claim.class.Job))
	}
	if other := cl.repellerOn(a); f == byApart && other != nil {
		return "has " + cl.nameOf(other.Job) + ", which this job must be apart from"
	}
	for _, r := range cl.rules {
		if r.filter == f && r.diagnose != nil {
			return r.diagnose(cl, a)
		}
	}
	return ""
}

// MayFit reports whether a reason leaves an agent that has capacity, and at most lacks an offer.
func MayFit(r api.PendingReason) bool {
	return r.Fits ||
		slices.ContainsFunc(r.Refused, func(f api.Refusal) bool { return f.Filter == filterNames[byOffer] })
}

// WaitsForTurn is why a task is pending although it fits somewhere.
const WaitsForTurn = "queued for placement"

func summary(r api.PendingReason, fit int) string {
	if fit > 0 {
		return WaitsForTurn
	}
	if len(r.Refused) == 1 && r.Refused[0].Detail == noOffer {
		return "waits for an offer from Mesos"
	}
	if r.Agents == 1 && len(r.Refused) == 1 {
		only := r.Refused[0]
		return fmt.Sprintf("does not fit on the only agent: %s (%s)", filterLabel(only.Filter), only.Detail)
	}
	parts := make([]string, len(r.Refused))
	for i, f := range r.Refused {
		parts[i] = fmt.Sprintf("%s on %d (%s)", filterLabel(f.Filter), f.Agents, f.Detail)
	}
	return fmt.Sprintf("fits on none of %d agents: %s", r.Agents, strings.Join(parts, "; "))
}

// filterLabel returns how a summary refers to the filter with a name.
func filterLabel(name string) string {
	switch f := filter(slices.Index(filterNames[:], name)); {
	case f.isCapacity() || f == byPorts:
		return "insufficient " + name
	case f == byLimit:
		return "placement limit reached"
	}
	return name
}

// gpusAreOff is why no agent has GPUs.
const gpusAreOff = "GPUs are turned off: set mesos.gpus: true in the scheduler's configuration"

// noOffer is the detail for an agent that has room, but whose resources Mesos does not offer.
const noOffer = "no offer at present"

// hidden is the result of freeOn if the master does not show an agent's resources.
const hidden = 1

// freeOn returns how much an agent has free of the resource that a filter checks.
func (cl *Class) freeOn(a *agent, f filter) int64 {
	a = a.in(cl.role)
	free := cl.usable(a, a.available()).Max(Amounts{})
	switch f {
	case byCPUs:
		return free.CPUs
	case byMemory:
		return free.Memory
	case byDisk:
		return free.Disk
	case byFreeGPUs:
		return free.GPUs
	case byPorts:
		return int64(cl.portsOn(a))
	case byStarts:
		return int64(a.starts.inFlight)
	case byOffer:
		if a.listed && a.total == (Amounts{}) {
			return hidden
		}
	}
	return 0
}

// detail describes a filter's requirement, and the largest amount that any agent has.
func (cl *Class) detail(f filter, limit int64) string {
	for i := range rules {
		if rules[i].filter == f {
			return rules[i].describe(cl)
		}
	}
	switch f {
	case byRole:
		return cl.roleText()
	case byDedication:
		return cl.dedicationText()
	case byHeld:
		return BarredHeld.String()
	case byDeactivated:
		return BarredDeactivated.String()
	case byGPUs:
		if cl.need.GPUs > 0 {
			return BarredGPUs.String() + ": set mesos.gpus: true in the scheduler's configuration"
		}
		return BarredGPUs.String()
	case byMaintenance:
		return BarredMaintenance.String()
	case byRegion:
		return BarredRegion.String()
	case byCPUs:
		return fmt.Sprintf("needs %s with its executor, max available is %s",
			formatThousandths(cl.need.CPUs), formatThousandths(limit))
	case byMemory:
		return fmt.Sprintf("needs %s with its executor, max available is %s",
			formatMiB(cl.need.Memory), formatMiB(limit))
	case byDisk:
		return fmt.Sprintf("needs %s, max available is %s", formatMiB(cl.need.Disk), formatMiB(limit))
	case byFreeGPUs:
		if limit == noGPUs {
			return fmt.Sprintf("needs %s, but %s", gpuCount(cl.need.GPUs), gpusAreOff)
		}
		return fmt.Sprintf("needs %s, max available is %s", gpuCount(cl.need.GPUs), formatThousandths(limit))
	case byPorts:
		return fmt.Sprintf("needs %d, max available is %d", cl.ports, limit)
	case byClaim:
		return "must not delay a task ahead of it in the queue"
	case byStarts:
		return fmt.Sprintf("%d executors are starting, and more would not register in time", limit)
	case byStray:
		return "a stray task must be killed first"
	case byActive:
		return noContact
	case byOffer:
		if limit == hidden {
			return "no offer, and Mesos shows no resources for this role: the scheduler's principal may lack " +
				"view_roles for it"
		}
		return noOffer
	}
	return ""
}
