package main

import (
	"slices"
	"strings"
	"time"
)

// severalRolesScenario shows offers, executors and volumes of a framework with two roles.
func severalRolesScenario(t *T) {
	t.requireStatic("2")
	t.Section("one event has an offer for each role")
	x := subscribeRoles(t, withRoles(reserverInfo(t, ""), "perigee", publicRole))
	own, public := x.in("perigee"), x.in(publicRole)
	offers := list(x.Take("OFFERS").Body, "offers", "offers")
	x.Send("SUPPRESS", nil)
	slices.SortFunc(offers, func(a, b any) int { return strings.Compare(roleOf(a), roleOf(b)) })
	var ids []any
	for _, o := range offers {
		t.showByRole(str(o, "id", "value"), list(o, "resources"))
		ids = append(ids, sub(o, "id"))
	}

	t.Section("an ACCEPT of both drops its tasks, and ends both offers without a filter")
	call := accept(sub(offers[0]), shellTask("both", "true")(sub(offers[0])))
	call["offer_ids"] = ids
	x.Send("ACCEPT", call)
	x.Outcome("the task", "both")
	t.Note("offered_resources: %d", len(list(t.agentEntry(), "offered_resources")))

	t.Section("a REVIVE that also names a role of others is ignored")
	x.Send("REVIVE", J{"roles": []any{"perigee", "other"}})
	x.showNoOffers(time.Second)

	t.Section("a task with resources of two roles")
	own.launchSleeper("two", scalar("cpus", 1), allocated(scalar("mem", 32), publicRole))
	x.Outcome("the task", "two")

	t.Section("a task for an executor of the other role")
	own.startExecutor(t.executorInfo("e", modeTask), taskHold)
	x.Until("e", "TASK_RUNNING")
	reuse := func(id string, executorResources ...any) {
		offer := public.nextOffer()
		t.Note("executor_ids in the offer: %s", inline(offer["executor_ids"]))
		task := t.executorTask(id, "e", modeTask, taskHold)(offer)
		sub(task, "executor")["resources"] = executorResources
		x.Send("ACCEPT", acceptWith(offer, operation("LAUNCH", J{"task_infos": []any{task}})))
	}
	reuse("implicit", smallResources()...)
	x.Outcome("without allocation_info", "implicit")
	reuse("explicit", allocated(scalar("cpus", 0.1), "perigee"), allocated(scalar("mem", 32), "perigee"))
	x.Outcome("with the executor's own allocation_info", "explicit")
	t.showAllocated()
	x.kill("explicit")
	x.kill("e")
	x.stopExecutor("e")

	t.Section("a volume in the second role")
	disk := dynamic(scalar("disk", 100), publicRole)
	own.apply("in an offer of the first role", reserve(disk), create(persistent(disk, "v")))
	public.apply("in its own offer", reserve(disk), create(persistent(disk, "v")))
	own.showNextOffer()
	public.runScript("user", "readlink v | sed 's,.*/volumes/,,'", persistent(disk, "v"))
	public.apply("DESTROY and UNRESERVE", destroy(persistent(disk, "v")), unreserve(disk))
}

// roleChangeScenario shows a framework that leaves a role in which it has a task and an offer.
func roleChangeScenario(t *T) {
	t.requireStatic("2")
	t.Section("suppressed_roles in SUBSCRIBE")
	x := subscribeRoles(t, withRoles(frameworkInfo(t), "perigee", publicRole), "perigee")
	offer := x.takeOffers()
	t.showByRole("offered", list(offer, "resources"))
	x.decline(offer, 3600)
	x.showNoOffers(time.Second)
	x.in(publicRole).runSleeper("task", static(scalar("cpus", 1)), scalar("mem", 32))
	showTask := func() {
		x.Send("RECONCILE", J{"tasks": []any{}})
		x.Outcome("the task", "task")
		t.showAllocated()
	}

	t.Section("UPDATE_FRAMEWORK without the role rescinds its offer, and keeps its task")
	x.in(publicRole).nextOffer()
	x.updateRoles("perigee")
	x.Expect("RESCIND")
	showTask()

	t.Section("UPDATE_FRAMEWORK with the role again")
	x.updateRoles("perigee", publicRole)
	t.showByRole("offered", list(x.in(publicRole).nextOffer(), "resources"))

	t.Section("SUBSCRIBE without the role: the old stream gets the RESCIND, and nothing stays suppressed")
	old := x
	x = subscribeRoles(t, withRoles(old.Info, "perigee"))
	old.gone = true
	old.Expect("RESCIND")
	old.Expect("ERROR")
	offer = x.takeOffers()
	x.Send("SUPPRESS", nil)
	t.showByRole("offered", list(offer, "resources"))
	showTask()

	t.Section("the task can still be killed")
	x.Send("KILL", J{"task_id": J{"value": "task"}})
	t.Note("%s", str(x.Until("task", "TASK_KILLED").Body, "update", "status", "state"))
	t.Note("allocated_resources: %d", len(list(t.agentEntry(), "allocated_resources")))

	t.Section("SUBSCRIBE that suppresses roles which it lacks")
	showRejection(trySubscribeRoles(t, frameworkInfo(t), "b", "a"))
}

func showRejection(f *Framework) {
	f.gone = true
	f.t.Show(Record{Response: &f.Response})
	f.Expect("ERROR")
	f.t.Note("stream: %s", f.WaitEnd(2*time.Second))
}

// roleSharesScenario shows which of several roles is offered an agent's unreserved resources.
func roleSharesScenario(t *T) {
	x := subscribeSuppressed(t, "a", "b")
	showTurns := func(count int, refuseSeconds float64) {
		var roles []string
		x.Send("REVIVE", nil)
		for len(roles) < count {
			offer := x.takeOffers()
			roles = append(roles, roleOf(offer))
			if len(roles) == count {
				x.Send("SUPPRESS", nil)
			}
			x.decline(offer, refuseSeconds)
		}
		t.Note("offers, declined for %v s: %s", refuseSeconds, strings.Join(roles, ", "))
	}
	t.Section("roles with equal shares take turns")
	showTurns(4, 0)

	t.Section("a has half of the CPUs: it starves unless b sets a filter")
	x.in("a").runSleeper("cpus", scalar("cpus", 4), scalar("mem", 32))
	showTurns(4, 0)
	showTurns(2, 3600)

	t.Section("another framework has more than half of the memory in b")
	other := subscribeSuppressed(t, "b")
	other.runSleeper("mem", scalar("cpus", 0.1), scalar("mem", 10000))
	showTurns(2, 3600)

	t.Section("a role ranks with its parent, and then among its siblings; c has one CPU")
	x.updateRoles("a", "a/child", "b", "b/child", "c")
	x.in("c").runSleeper("small", scalar("cpus", 1), scalar("mem", 32))
	showTurns(5, 3600)

	t.Section("a child's tasks count for its parent: a/child has two CPUs")
	x.in("a/child").runSleeper("child", scalar("cpus", 2), scalar("mem", 32))
	showTurns(5, 3600)

	t.Section("so do they when the framework has left the role")
	x.updateRoles("a", "b")
	showTurns(2, 3600)
}

// forbiddenRoleScenario shows a role that the ACL register_frameworks denies.
func forbiddenRoleScenario(t *T) { refusedRoleScenario(t, forbiddenRole) }

// unlistedRoleScenario shows a role that the master's --roles lacks.
func unlistedRoleScenario(t *T) { refusedRoleScenario(t, "unlisted") }

func refusedRoleScenario(t *T, refused string) {
	firstEvent := func(roles ...string) string {
		f := trySubscribeRoles(t, withRoles(frameworkInfo(t), roles...), roles...)
		e, err := f.Stream.Take(eventTimeout, func(*Event) bool { return true })
		if err != nil {
			t.Fatalf("SUBSCRIBE: %v", err)
		}
		f.ID = str(e.Body, "subscribed", "framework_id", "value")
		return strings.TrimSpace(e.Type + " " + str(e.Body, "error", "message"))
	}
	if firstEvent(refused) == "SUBSCRIBED" {
		t.Skipf("needs a master that refuses the role %s", refused)
	}
	t.Section("SUBSCRIBE is refused as a whole, even if it suppresses the role")
	showRejection(trySubscribeRoles(t, withRoles(frameworkInfo(t), "perigee", refused), refused))
	for _, roles := range [][]string{{"perigee", publicRole}, {"*"}, {refused + "/child", childRole}} {
		t.Note("%v: %s", roles, firstEvent(roles...))
	}

	t.Section("SUBSCRIBE of a connected framework")
	x := subscribeSuppressed(t, "perigee")
	offer := x.nextOffer()
	showRejection(trySubscribeRoles(t, withRoles(x.Info, refused, "perigee")))

	t.Section("UPDATE_FRAMEWORK")
	x.updateRoles(publicRole, refused)

	t.Section("the framework keeps its stream, its role and its offer")
	x.Send("ACCEPT", accept(offer, shellTask("task", "true")(offer)))
	t.Note("%s", str(x.Until("task", "TASK_FINISHED").Body, "update", "status", "state"))
	x.showNextOffer()
}
