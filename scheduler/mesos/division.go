package mesos

import (
	"context"
	"maps"
	"slices"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// Division is how Mesos divides a cluster between our framework and others.
type Division struct {
	// Sharing has the names of other frameworks with our role.
	Sharing []string
	// Total is the sum of the agents' resources. Ours excludes those reserved for further roles, and for the
	// roles in Reserved, which belong to others.
	Total, Ours placement.Amounts
	Reserved    []string
	// Free is the unused share of Ours. Mesos withholds Headroom of it for the roles in Guaranteed, which use less than
	// their quota guarantees.
	Free, Headroom placement.Amounts
	Guaranteed     []string
}

// Division queries a master for the division of the cluster. It changes nothing.
func (d *Driver) Division(ctx context.Context, address string) (*Division, error) {
	frameworks, err := d.operatorCall(ctx, address, master.Call_GET_FRAMEWORKS)
	if err != nil {
		return nil, err
	}
	agents, err := d.operatorCall(ctx, address, master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	out := &Division{Sharing: frameworksInRole(frameworks.GetGetFrameworks().GetFrameworks(), d.o.Framework)}
	out.addReservations(agents.GetGetAgents().GetAgents(), d.o.Framework)
	if roles, err := d.roles(ctx, address); err == nil { // without permission to see quotas, the rest still counts
		out.addGuarantees(roles, d.o.Framework.Role)
	}
	return out, nil
}

// frameworksInRole returns the other active frameworks that have our role. One with our name is ours.
func frameworksInRole(all []master.Response_GetFrameworks_Framework, ours FrameworkOptions) (names []string) {
	for i := range all {
		info := &all[i].FrameworkInfo
		if all[i].Active && info.Name != ours.Name &&
			(slices.Contains(info.Roles, ours.Role) || info.GetRole() == ours.Role) {
			names = append(names, info.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (d *Division) addReservations(agents []master.Response_GetAgents_Agent, f FrameworkOptions) {
	reserved := map[string]bool{}
	isOurs := func(r *mesos.Resource) bool { return f.mayUse(r) && isAllocatable(r, f.Role) }
	for i := range agents {
		a := &agents[i]
		d.Total = d.Total.Plus(sumResources(a.TotalResources, f.mayUse))
		ours := sumResources(a.TotalResources, isOurs)
		d.Ours = d.Ours.Plus(ours)
		d.Free = d.Free.Plus(ours.Minus(sumResources(a.AllocatedResources, isOurs)))
		for j := range a.TotalResources {
			if r := &a.TotalResources[j]; !isAllocatable(r, f.Role) && !f.isOwnRole(reservedFor(r)) {
				reserved[reservedFor(r)] = true
			}
		}
	}
	d.Reserved = slices.Sorted(maps.Keys(reserved))
}

// addGuarantees sums the headroom that Mesos withholds for other roles' quota guarantees. A role's guarantee includes
// those of its descendants.
func (d *Division) addGuarantees(roles *rolesResponse, ours string) {
	top, _, _ := strings.Cut(ours, "/")
	for _, r := range roles.Roles {
		if r.Quota == nil || strings.Contains(r.Name, "/") || r.Name == top {
			continue
		}
		used := r.Quota.Consumed
		if used == nil { // before Mesos 1.9
			used = r.Resources
		}
		missing := func(resource string) int64 {
			guarantee, _ := r.Quota.Guarantee[resource].(float64)
			consumed, _ := used[resource].(float64)
			return max(0, toMillis(guarantee)-toMillis(consumed))
		}
		if headroom := (placement.Amounts{CPUs: missing("cpus"),
			Memory: missing("mem")}); headroom != (placement.Amounts{}) {
			d.Headroom = d.Headroom.Plus(headroom)
			d.Guaranteed = append(d.Guaranteed, r.Name)
		}
	}
}
