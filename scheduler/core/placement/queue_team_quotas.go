package placement

import (
	"fmt"
	"math"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// Budget limits the resources of a team's jobs, in production or elsewhere. The needs of services are reserved, whether
// they run or not; runs get the rest. All classes of these jobs share one Budget.
type Budget struct {
	// Of names the owner: "team web in production".
	Of string
	// Limit has negative amounts for unlimited resources.
	Limit    Charge
	Reserved Charge // by services and reservations
	Running  Charge // by runs
	// PromisedDisk is the part of Reserved that pending instances have yet to get, so it is not shown as used.
	// OrphanedDisk is the part that no instance uses.
	PromisedDisk, OrphanedDisk int64
	// Weight of the team's tasks when several teams wait, in hundredths.
	Weight int64
	// Held is what a pending run holds of the rest. Only a Snapshot has it.
	Held Charge

	hold *quotaHold // nil without one
}

// Charge has the resources that count toward a Budget.
type Charge struct {
	Amounts
	Ports int64
}

// ChargeOf returns the charge for one task of a spec with defaults.
func ChargeOf(spec *api.Spec) Charge { return Charge{NeedsOf(spec), int64(len(spec.Ports))} }

func (cl *Class) charge() Charge { return Charge{cl.requests, int64(cl.ports)} }

// quotaNeed returns how much of its team's quota must be free for a run to start.
func (cl *Class) quotaNeed() Charge {
	if cl.Surge == nil {
		return cl.charge()
	}
	return cl.charge().Above(cl.Surge())
}

// Plus, Minus, Times, Max and Above are those of Amounts.
func (c Charge) Plus(d Charge) Charge  { return Charge{c.Amounts.Plus(d.Amounts), c.Ports + d.Ports} }
func (c Charge) Minus(d Charge) Charge { return c.Plus(d.Times(-1)) }
func (c Charge) Times(n int64) Charge  { return Charge{c.Amounts.Times(n), c.Ports * n} }
func (c Charge) Max(d Charge) Charge   { return Charge{c.Amounts.Max(d.Amounts), max(c.Ports, d.Ports)} }
func (c Charge) Above(d Charge) Charge {
	return Charge{c.Amounts.Above(d.Amounts), max(c.Ports-d.Ports, 0)}
}

// String lists the amounts that are not zero: 4 CPUs, 2GiB memory.
func (c Charge) String() string {
	var parts []string
	for _, r := range resources {
		if n := r.get(c); n != 0 {
			parts = append(parts, r.text(n))
		}
	}
	return strings.Join(parts, ", ")
}

// Unlimited is the limit of a team without a quota.
var Unlimited = Charge{Amounts{CPUs: -1, Memory: -1, Disk: -1, GPUs: -1}, -1}

// NewBudget returns the budget of a team without a quota.
func NewBudget(owner string) *Budget { return &Budget{Of: owner, Limit: Unlimited, Weight: 100} }

// resource is one of the amounts, as users name it.
type resource struct {
	name   string
	get    func(Charge) int64
	format func(int64) string
}

// text formats an amount with the resource's name.
func (r *resource) text(n int64) string {
	text := r.format(n) + " " + r.name
	if r.format(n) == "1" {
		text = strings.TrimSuffix(text, "s")
	}
	return text
}

// resources lists the resources in a Charge.
var resources = []resource{
	{"CPUs", func(a Charge) int64 { return a.CPUs }, formatThousandths},
	{"memory", func(a Charge) int64 { return a.Memory }, formatMiB},
	{"disk", func(a Charge) int64 { return a.Disk }, formatMiB},
	{"GPUs", func(a Charge) int64 { return a.GPUs }, formatThousandths},
	{"ports", func(a Charge) int64 { return a.Ports }, func(n int64) string { return fmt.Sprint(n) }},
}

// LimitText lists the limits of a budget, "" if there are none.
func LimitText(limit Charge) string {
	var parts []string
	for _, r := range resources {
		if n := r.get(limit); n >= 0 {
			parts = append(parts, r.text(n))
		}
	}
	return strings.Join(parts, ", ")
}

// Exceeds returns which limits need would exceed on top of used, "" if none.
func (b *Budget) Exceeds(used, need Charge) string {
	var parts []string
	for _, r := range resources {
		if limit := r.get(b.Limit); limit >= 0 && r.get(need) > 0 && r.get(used)+r.get(need) > limit {
			promised, note := r.get(Charge{Amounts: Amounts{Disk: min(b.PromisedDisk, used.Disk)}}), ""
			if promised > 0 {
				note = ", " + r.format(promised) + " are promised to other instances"
			}
			parts = append(parts, fmt.Sprintf("%s of %s are used%s, and this needs %s",
				r.format(r.get(used)-promised), r.text(limit), note, r.format(r.get(need))))
		}
	}
	if parts == nil {
		return ""
	}
	return "the quota of " + b.Of + " would be exceeded: " + strings.Join(parts, "; ")
}

// Admits reports whether a task with some requests fits into the limits by itself.
func (b *Budget) Admits(requests Amounts) bool {
	return b.Affords(Charge{}, Charge{Amounts: requests}) > 0
}

// isPrepaid reports whether the tasks of a class count in Budget.Reserved.
func (cl *Class) isPrepaid() bool { return cl.isService || cl.isReserved() }

// OverBudgetReason returns which limits keep the runs of a class waiting, "" if none does.
func (cl *Class) OverBudgetReason() string {
	if cl.Budget == nil || cl.isPrepaid() {
		return ""
	}
	b := cl.Budget
	switch reason := b.Exceeds(b.Reserved.Plus(b.Running), cl.quotaNeed()); {
	case reason != "" && b.hold.isActive() && b.hold.task.Class() == cl:
		return reason + "; the quota is kept for it as other runs finish"
	case reason != "" && cl.quotaNeed() != cl.charge():
		return reason + ", in addition to what update.before borrows from its service"
	case reason == "" && cl.overBudget():
		return b.HoldReason(cl.heldQuota())
	default:
		return reason
	}
}

// isLimitedByQuota reports whether the tasks of a class may have to wait for their team's quota.
func (cl *Class) isLimitedByQuota() bool {
	return cl.Budget != nil && !cl.isPrepaid() && cl.Budget.Limit != Unlimited
}

// overBudget reports whether the next run of a class has to wait until its team uses less.
func (cl *Class) overBudget() bool {
	if !cl.isLimitedByQuota() {
		return false
	}
	b := cl.Budget
	return b.Affords(b.Reserved.Plus(b.Running).Plus(cl.heldQuota()), cl.quotaNeed()) == 0
}

// spend adds n launched runs of a class to its budget.
func (cl *Class) spend(n int64) {
	if cl.Budget != nil && !cl.isPrepaid() {
		cl.Budget.Running = cl.Budget.Running.Plus(cl.charge().Times(n))
	}
}

// load returns the number of running tasks of a lane, scaled by the weight of its team.
func (l *lane) load() int64 { return l.weighted(l.running) }

func (l *lane) weighted(tasks int) int64 {
	if b := l.class.Budget; b != nil && b.Weight != 100 {
		return int64(tasks) * 100 * 100 / b.Weight
	}
	return int64(tasks) * 100
}

// Affords returns how many times need fits into the limits on top of used; math.MaxInt without limits.
func (b *Budget) Affords(used, need Charge) int {
	n := math.MaxInt
	for _, r := range resources {
		if limit := r.get(b.Limit); limit >= 0 && r.get(need) > 0 {
			n = min(n, int(max(limit-r.get(used), 0)/r.get(need)))
		}
	}
	return n
}
