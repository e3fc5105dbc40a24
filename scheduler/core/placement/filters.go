package placement

import (
	"fmt"
	"strings"
)

// filter is a reason why a task cannot run on an agent. An explanation checks the filters in this order and shows the
// first one that rejects the agent:
//
//	fits on none of 40 agents: placement limit reached on 38 (at most 1 per host); insufficient cpus on 2 (…)
//
// To add a placement rule, add its name here and an entry to rules.
type filter uint8

const (
	fits filter = iota
	byHeld
	byDeactivated
	byGPUs
	byMaintenance
	byRegion
	byImages
	byConstraint
	byRole
	byDedication
	byLimit
	byFixedPort
	byShare
	byNear
	byApart
	byVolume
	byChoice
	byClaim
	byCPUs
	byMemory
	byDisk
	byFreeGPUs
	byPorts
	byStarts
	byActive // only in explanations: an agent with an offer is active
	byOffer  // only in explanations
	byStray  // only for pinned tasks
	byWait   // only for pinned tasks: see Demand.Wait
	numFilters
)

// isCapacity reports whether a filter is about resources that ending tasks free.
func (f filter) isCapacity() bool { return byCPUs <= f && f <= byFreeGPUs }

// isRivalry reports whether a filter is about what rivals hold.
func (f filter) isRivalry() bool { return f == byFixedPort || f == byApart }

var filterNames = [numFilters]string{
	"", "held", "deactivated", "gpus", "maintenance", "region", "images", "constraint", "role", "dedication", "limit",
	"fixed-port", "share", "near", "apart", "volume", "spread", "claim", "cpus", "memory", "disk", "free-gpus", "ports",
	"starts", "agent", "offer", "stray", "wait",
}

// rule is a filter that depends on the agent and on the tasks there, not on what the
// agent currently offers.
type rule struct {
	filter filter
	// countsTasks means that the rule is about where other tasks are.
	countsTasks bool
	// applies reports whether the class's spec uses the rule. If not, the rule is
	// skipped.
	applies func(*Class) bool
	// rejects reports whether the class's tasks cannot run on the agent.
	rejects func(*Class, *agent) bool
	// describe returns the rule's requirement, for users.
	describe func(*Class) string
	// diagnose, if set, returns why the rule rejects an agent, as a predicate.
	diagnose func(*Class, *agent) string
}

var rules = []rule{
	{filter: byImages,
		applies:  func(cl *Class) bool { return len(cl.runtime.Containerizers) > 0 },
		rejects:  func(cl *Class, a *agent) bool { return a.images.Choose(cl.runtime) == "" },
		describe: (*Class).imageText,
		diagnose: func(cl *Class, a *agent) string { return a.images.WhyNot(cl.runtime) }},
	{filter: byConstraint,
		applies:  func(cl *Class) bool { return len(cl.constraints.all) > 0 || len(cl.spread) > 0 },
		rejects:  func(cl *Class, a *agent) bool { return !cl.meets(a) },
		describe: (*Class).constraintTexts},
	{filter: byLimit, countsTasks: true,
		applies:  func(cl *Class) bool { return len(cl.limits) > 0 },
		rejects:  (*Class).reachedLimit,
		describe: (*Class).limitTexts},
	{filter: byFixedPort,
		applies:  (*Class).namesPorts,
		rejects:  (*Class).conflictsOnPort,
		describe: (*Class).fixedPortText,
		diagnose: (*Class).portProblem},
	{filter: byShare, countsTasks: true,
		applies:  func(cl *Class) bool { return len(cl.shares.all) > 0 },
		rejects:  (*Class).breaksShare,
		describe: (*Class).shareTexts},
	{filter: byNear, countsTasks: true,
		applies:  func(cl *Class) bool { return len(cl.near) > 0 },
		rejects:  (*Class).violatesNear,
		describe: (*Class).nearTexts},
	{filter: byApart, countsTasks: true,
		applies:  func(cl *Class) bool { return len(cl.apart) > 0 },
		rejects:  (*Class).violatesApart,
		describe: (*Class).apartTexts},
	{filter: byVolume,
		applies:  (*Class).isReserved,
		rejects:  func(cl *Class, a *agent) bool { return cl.reservationProblem(a) != "" },
		describe: func(*Class) string { return "needs a reservation for its volumes" },
		diagnose: (*Class).reservationProblem},
	{filter: byChoice, countsTasks: true,
		applies:  (*Class).isReserved,
		rejects:  (*Class).awaitsBetter,
		describe: (*Class).choiceText},
}

// rulesReject checks the filters that do not depend on offers.
func (cl *Class) rulesReject(a *agent) filter { return cl.rulesRejectInRole(a.in(cl.role)) }

// rulesRejectInRole is rulesReject for an agent that is in the role of the class.
func (cl *Class) rulesRejectInRole(a *agent) filter {
	if cl.isBarredFrom(a) {
		return barredBy[a.barred]
	}
	if a.images.DockerOnly && len(cl.runtime.Containerizers) == 0 {
		return byImages
	}
	if isSetAside := a.dedications != nil || a.otherRole != ""; isSetAside || cl.isChoosy {
		if f := cl.setAsideRejects(a); f != fits && cl.meets(a) { // an unmet constraint is the plainer reason
			return f
		}
	}
	for _, r := range cl.rules {
		if r.rejects(cl, a) {
			return r.filter
		}
	}
	if (cl.repelled || cl.binding != nil) && cl.violatesApart(a) {
		return byApart
	}
	if a.claim != nil && cl.isClaimedByOther(a) || len(a.placer.kept) > 0 && cl.keeperOn(a) != nil ||
		len(a.placer.repellingClaims) > 0 && cl.repellingClaim(a) != nil {
		return byClaim
	}
	return fits
}

// meets checks the constraints, and that the agent has the attributes of the spread. The result
// is cached for all agents with the same attributes, unless a constraint is on the host.
func (cl *Class) meets(a *agent) bool {
	if len(cl.constraints.all) == 0 && len(cl.levels) == 0 {
		return true
	}
	for len(cl.verdicts) <= a.set {
		cl.verdicts = append(cl.verdicts, 0)
	}
	if v := cl.verdicts[a.set]; v != 0 {
		return v > 0
	}
	if !a.hasAll(cl.levels) {
		cl.verdicts[a.set] = -1
		return false
	}
	met := len(cl.constraints.all) == 0 || cl.constraints.metBy(a) != 0
	switch {
	case cl.constraints.byHosts:
	case met:
		cl.verdicts[a.set] = 1
	default:
		cl.verdicts[a.set] = -1
	}
	return met
}

// withHost adds the host name to an agent's attributes.
type withHost struct{ a *agent }

func (x withHost) Attribute(name string) (string, bool) { return x.a.value(name) }

// has reports whether an agent has an attribute.
func (a *agent) has(attribute string) bool {
	_, ok := a.value(attribute)
	return ok
}

func (a *agent) hasAll(attributes []string) bool {
	for _, attribute := range attributes {
		if !a.has(attribute) {
			return false
		}
	}
	return true
}

func (cl *Class) constraintTexts() string {
	var texts []string
	for _, con := range cl.constraints.all {
		texts = append(texts, con.String())
	}
	for _, attribute := range cl.spread {
		texts = append(texts, "has "+attribute)
	}
	return "must meet " + strings.Join(texts, " and ")
}

func (cl *Class) reachedLimit(a *agent) bool {
	for _, l := range cl.limits {
		if value, ok := a.value(l.attribute); !ok || cl.siblings.countsBy(a.placer, l.attribute)[value] >= l.maxTasks {
			return true
		}
	}
	return false
}

func (cl *Class) limitTexts() string {
	texts := make([]string, len(cl.limits))
	for i, l := range cl.limits {
		texts[i] = fmt.Sprintf("at most %d per %s", l.maxTasks, l.attribute)
		if l.port != 0 {
			texts[i] += fmt.Sprintf(", since a check uses the host's port %d", l.port)
		}
	}
	return strings.Join(texts, ", ")
}

// rejects returns the first filter that rejects an agent's offers, or fits.
func (cl *Class) rejects(a *agent) filter {
	if a.free.CPUs < cl.need.CPUs { // these two reject most agents, and are cheap
		return byCPUs
	}
	if a.free.Memory < cl.need.Memory {
		return byMemory
	}
	if a.role != cl.role {
		return byOffer
	}
	if f := cl.rulesRejectInRole(a); f != fits {
		return f
	}
	ports := 0
	if cl.ports > 0 {
		if cl.missesPortInOffers(a) {
			return byFixedPort
		}
		ports = cl.portsOn(a)
	}
	f, _ := cl.shortfall(cl.usable(a, a.free), ports)
	if f == fits && a.starts.full() {
		return byStarts
	}
	return f
}

// shortfall returns the first resource of which a task needs more than is free, and how much
// is missing, in thousandths of the need.
func (cl *Class) shortfall(free Amounts, ports int) (f filter, missing int64) {
	short := func(need, free int64) int64 { return (need - free) * 1000 / max(need, 1) }
	switch {
	case free.GPUs < cl.need.GPUs: // first, since more of the others would not help
		return byFreeGPUs, short(cl.need.GPUs, free.GPUs)
	case free.CPUs < cl.need.CPUs:
		return byCPUs, short(cl.need.CPUs, free.CPUs)
	case free.Memory < cl.need.Memory:
		return byMemory, short(cl.need.Memory, free.Memory)
	case free.Disk < cl.need.Disk:
		return byDisk, short(cl.need.Disk, free.Disk)
	case ports < cl.ports:
		return byPorts, int64(cl.ports-ports) * 1000
	}
	return fits, 0
}

// wouldReject is like rejects, but also works for agents that currently offer nothing, by using the resources that
// Perigee's own tasks leave free. short grows with the amount missing, to find the agent that fits best.
func (cl *Class) wouldReject(a *agent) (f filter, short int64) {
	a = a.in(cl.role)
	ruled := cl.rulesReject(a)
	if ruled != fits && ruled != byClaim {
		return ruled, 0
	}
	offers := len(a.offers) > 0
	free := a.free
	switch {
	case !a.active:
		return byActive, 0
	case !offers && a.total == Amounts{}:
		return byOffer, 0
	case !offers:
		free = a.unused()
	case cl.missesPortInOffers(a):
		return byFixedPort, 0
	}
	if f, short := cl.shortfall(cl.usable(a, free), cl.portsOn(a)); f != fits {
		return f, short
	}
	switch {
	case ruled != fits: // a claim is the reason only if the task would fit otherwise
		return ruled, 0
	case a.starts.full():
		return byStarts, 0
	case !offers:
		return byOffer, 0
	}
	return fits, 0
}

// hasRoom reports whether a result of wouldReject leaves only a short wait.
func (f filter) hasRoom() bool { return f == fits || f == byOffer || f == byStarts }
