package main

import "time"

// staticReservationScenario shows an agent whose resources are partly reserved by its flags.
func staticReservationScenario(t *T) {
	t.requireStatic("2")
	t.requireAgentHooks()
	x := subscribeSuppressed(t, "perigee", publicRole, childRole)
	public, child := x.in(publicRole), x.in(childRole)
	t.Section("GET_AGENTS")
	t.showSorted("agent_info.resources", list(t.agentEntry(), "agent_info", "resources"), "cpus", "ports")
	t.showSorted("total_resources", list(t.agentEntry(), "total_resources"), "cpus", "ports")

	t.Section("every role is offered the unreserved resources; the role and its children also the reserved ones")
	x.in("perigee").showNextOffer()
	public.showNextOffer()
	child.showNextOffer()
	t.showSorted("resources", child.peek(), "cpus")

	t.Section("a task with reserved and unreserved resources")
	public.runSleeper("mixed",
		static(scalar("cpus", 1)), scalar("cpus", 0.5), scalar("mem", 32), static(singlePort(80)))
	child.runSleeper("child", static(scalar("cpus", 0.25)), static(scalar("mem", 32)))
	t.showSorted("allocated_resources", list(t.agentEntry(), "allocated_resources"), "cpus", "ports")
	public.showNextOffer()
	x.kill("mixed")
	x.kill("child")

	t.Section("reserved and unreserved resources do not stand in for each other")
	public.launchSleeper("unreserved", scalar("cpus", 7), scalar("mem", 32))
	x.Outcome("7 unreserved CPUs", "unreserved")
	public.launchSleeper("reserved", static(scalar("cpus", 3)), scalar("mem", 32))
	x.Outcome("3 reserved CPUs", "reserved")
	x.in("perigee").launchSleeper("other", static(scalar("cpus", 1)), scalar("mem", 32))
	x.Outcome("a reserved CPU in another role", "other")

	staticOperations(t, public, child)
}

func staticOperations(t *T, public, child *reserver) {
	disk := static(scalar("disk", 100))
	refined := dynamic(disk, childRole)
	t.Section("operations on a static reservation")
	public.apply("RESERVE on top of it for the same role", reserve(dynamic(disk, publicRole)))
	public.apply("RESERVE on top of it for a child, in the parent's offer", reserve(refined))
	public.apply("UNRESERVE", unreserve(disk))
	public.apply("CREATE", create(persistent(disk, "v")))
	public.apply("GROW_VOLUME", grow(persistent(disk, "v"), disk))
	volume := persistent(static(scalar("disk", 200)), "v")

	t.Section("a child role refines it")
	child.apply("RESERVE and CREATE", reserve(refined), create(persistent(refined, "w")))
	child.apply("RESERVE of two reservations at once",
		reserve(dynamic(dynamic(scalar("cpus", 1), publicRole), childRole)))
	t.showSorted("total_resources", list(t.agentEntry(), "total_resources"), "disk")
	public.showNextOffer()
	child.showNextOffer()

	t.Section("the child uses both volumes, also after the agent has restarted")
	t.runHook(t.AgentStop)
	t.runHook(t.AgentStart)
	t.Eventually("the agent reregisters", eventTimeout, func() bool {
		return sub(t.agentEntry(), "reregistered_time") != nil
	})
	t.findAgent()
	child.showTotal()
	child.runScript("reader", "readlink v w | sed 's,.*/volumes/,,'", volume, persistent(refined, "w"))
	child.apply("DESTROY and UNRESERVE", destroy(volume, persistent(refined, "w")), unreserve(refined))
}

// reservedAgentScenario shows an agent whose resources are all reserved by its flags.
func reservedAgentScenario(t *T) {
	t.requireStatic("8")
	t.Section("other roles get no offers")
	other := subscribeRoles(t, withRoles(frameworkInfo(t), "perigee", "*", publicRole+"2"))
	other.showNoOffers(time.Second)
	other.showTotal()

	t.Section("the role does")
	x := subscribeSuppressed(t, publicRole)
	x.showNextOffer()
	x.launchSleeper("unreserved", scalar("cpus", 1), scalar("mem", 32))
	x.Outcome("a task that leaves out the reservation", "unreserved")
	x.runSleeper("reserved", static(scalar("cpus", 1)), static(scalar("mem", 32)))
	t.showAllocated()
	x.kill("reserved")

	t.Section("a framework without RESERVATION_REFINEMENT")
	info := withRoles(frameworkInfo(t), publicRole)
	info["capabilities"] = []any{J{"type": "MULTI_ROLE"}}
	t.showSorted("resources", subscribeRoles(t, info, publicRole).peek(), "cpus")
}

// neighborScenario shows the tasks and volumes of other frameworks, in another role and in the same one.
func neighborScenario(t *T) {
	x := subscribeSuppressed(t, "perigee")
	x.runSleeper("own", scalar("cpus", 1), scalar("mem", 100))
	diskOf := func(role string) J {
		return withReservation(scalar("disk", 100), J{"type": "DYNAMIC", "role": role, "principal": "neighbor"})
	}
	volumeOf := func(role string) J {
		volume := persistent(diskOf(role), "v")
		sub(volume, "disk", "persistence")["principal"] = "neighbor"
		return volume
	}
	var neighbors []*reserver
	for _, role := range []string{"other", "perigee"} {
		t.Section("a framework in the role %s creates a volume, and runs a task with it", role)
		info := reserverInfo(t, role)
		info["name"], info["principal"] = "neighbor", "neighbor"
		n := subscribeRoles(t, info, role)
		n.apply("RESERVE and CREATE", reserve(diskOf(role)), create(volumeOf(role)))
		n.runSleeper("theirs", scalar("cpus", 2), scalar("mem", 200), volumeOf(role))
		t.showAllocated()
		neighbors = append(neighbors, n)
	}
	t.Section("GET_AGENTS adds up the tasks of a role, and names no framework")
	t.showSorted("allocated_resources", list(t.agentEntry(), "allocated_resources"), "cpus", "disk")
	t.showSorted("total_resources", list(t.agentEntry(), "total_resources"), "disk")
	x.showNextOffer()

	t.Section("their volumes outlast them, and the one in the same role is offered")
	for _, n := range neighbors {
		n.kill("theirs")
		n.Teardown()
	}
	t.showAllocated()
	x.showTotal()
	x.showNextOffer()
	x.apply("DESTROY and UNRESERVE by another principal", destroy(volumeOf("perigee")), unreserve(diskOf("perigee")))
	subscribeSuppressed(t, "other").apply("the same in the other role",
		destroy(volumeOf("other")), unreserve(diskOf("other")))
	x.kill("own")
}
