package main

import (
	"maps"
	"slices"
	"strings"
)

const (
	publicRole = "slave_public" // has the agent's static reservations
	childRole  = publicRole + "/perigee"
)

// requireStatic skips the scenario unless the agent has that many CPUs reserved for publicRole.
func (t *T) requireStatic(cpus string) {
	total := describeResources(list(t.agentEntry(), "total_resources"))
	if !slices.Contains(total, "cpus "+cpus+" STATIC("+publicRole+")") {
		t.Skipf("needs an agent with cpus(%s):%s", publicRole, cpus)
	}
}

func withRoles(info J, roles ...string) J {
	info = maps.Clone(info)
	info["roles"] = roles
	return info
}

// trySubscribeRoles sends SUBSCRIBE with suppressed roles. The caller takes the events.
func trySubscribeRoles(t *T, info J, suppressed ...string) *Framework {
	call := J{"framework_info": info, "suppressed_roles": append([]string{}, suppressed...)}
	body := J{"type": "SUBSCRIBE", "subscribe": call}
	if id, ok := info["id"]; ok {
		body["framework_id"] = id
	}
	return subscribeRequest(t, info, post(schedulerURL(t), body), false)
}

func subscribeRoles(t *T, info J, suppressed ...string) *reserver {
	f := trySubscribeRoles(t, info, suppressed...)
	f.Take("SUBSCRIBED")
	return &reserver{Framework: f}
}

// subscribeSuppressed subscribes a new framework with all of its roles suppressed.
func subscribeSuppressed(t *T, roles ...string) *reserver {
	return subscribeRoles(t, withRoles(reserverInfo(t, ""), roles...), roles...)
}

// in returns the same framework, which asks for offers in only that role.
func (x *reserver) in(role string) *reserver {
	return &reserver{Framework: x.Framework, roles: []string{role}}
}

// updateRoles sends UPDATE_FRAMEWORK with all roles suppressed, and prints the response.
func (x *reserver) updateRoles(roles ...string) {
	call := J{"framework_info": withRoles(x.Info, roles...), "suppressed_roles": roles}
	resp := x.t.Quiet(x.request(x.Body("UPDATE_FRAMEWORK", call)))
	x.t.Note("UPDATE_FRAMEWORK with %v:", roles)
	x.t.Show(Record{Response: &resp})
}

func (x *reserver) decline(offer J, seconds float64) {
	x.Send("DECLINE", J{"offer_ids": []any{offer["id"]}, "filters": J{"refuse_seconds": seconds}})
}

// launchSleeper launches a command that runs until it is killed.
func (x *reserver) launchSleeper(id string, resources ...J) {
	offer := x.nextOffer()
	task := shellTask(id, "sleep 1000")(offer)
	task["resources"] = resources
	x.Send("ACCEPT", acceptWith(offer, operation("LAUNCH", J{"task_infos": []any{task}})))
}

func (x *reserver) runSleeper(id string, resources ...J) {
	x.launchSleeper(id, resources...)
	x.Until(id, "TASK_RUNNING")
}

func (x *reserver) kill(id string) {
	x.Send("KILL", J{"task_id": J{"value": id}})
	x.Until(id, "TASK_KILLED")
}

// withReservation returns a copy of a resource with one more reservation.
func withReservation(r, reservation J) J {
	out := maps.Clone(r)
	out["reservations"] = append(slices.Clone(list(r, "reservations")), reservation)
	return out
}

func static(r J) J { return withReservation(r, J{"type": "STATIC", "role": publicRole}) }

func dynamic(r J, role string) J {
	return withReservation(r, J{"type": "DYNAMIC", "role": role, "principal": principal})
}

func allocated(r J, role string) J {
	out := maps.Clone(r)
	out["allocation_info"] = J{"role": role}
	return out
}

func singlePort(n int) J {
	return J{"name": "ports", "type": "RANGES", "ranges": J{"range": []any{J{"begin": n, "end": n}}}}
}

func roleOf(v any) string { return str(v, "allocation_info", "role") }

// showByRole prints a line of resources for each role that they are allocated to.
func (t *T) showByRole(label string, resources []any) {
	byRole := map[string][]string{}
	for _, r := range resources {
		byRole[roleOf(r)] = append(byRole[roleOf(r)], describeResource(r))
	}
	for _, role := range slices.Sorted(maps.Keys(byRole)) {
		slices.Sort(byRole[role])
		t.Note("%s to %s: %s", label, role, strings.Join(byRole[role], "; "))
	}
}

func (t *T) showAllocated() { t.showByRole("allocated", list(t.agentEntry(), "allocated_resources")) }

func (x *reserver) showNextOffer() { x.t.showByRole("offered", x.peek()) }

// showSorted prints all fields of the resources that have one of the names. Mesos's own order varies.
func (t *T) showSorted(label string, resources []any, names ...string) {
	resources = slices.DeleteFunc(slices.Clone(resources), func(r any) bool {
		return !slices.Contains(names, str(r, "name"))
	})
	slices.SortFunc(resources, func(a, b any) int {
		return strings.Compare(roleOf(a)+describeResource(a), roleOf(b)+describeResource(b))
	})
	t.ShowValue(label, resources)
}
