package main

import (
	"fmt"
	"net"
	"os"
	"strings"
)

// Scenarios may run concurrently on one machine, so each has its own ports.

// dockerExecutorScenario shows a custom executor in the Docker containerizer, from its launch to its exit.
func dockerExecutorScenario(t *T) {
	const port = 31100
	x := newDockerRun(t)
	t.Section("the agent's flags")
	t.showFlags("containerizers", "image_providers", "ip", "sandbox_directory")

	t.Section("an executor on the bridge network, with a mapped port, variables and volumes")
	e := x.executor("a", modeServe, port)
	sub(e, "command")["user"] = "nobody"
	sub(e, "command")["environment"] = J{"variables": []any{
		J{"name": "FROM_COMMAND", "value": "yes"}, J{"name": "MESOS_RECOVERY_TIMEOUT", "value": "command"}}}
	add(sub(e, "container"), "volumes", hostPath("/usr/share", "/mnt/source", "RO"),
		J{"host_path": "/usr/share", "container_path": "relative", "mode": "RO"},
		J{"host_path": "made", "container_path": "/mnt/absolute", "mode": "RW"})
	x.LaunchShown(x.task("a", taskHold, e))
	x.UpdateAck("a")
	for _, line := range lines(x.query(port, "/setup")) {
		t.Note("%s", line)
	}

	t.Section("a second container listens on the same port inside; its sandbox's path has a colon")
	x.Until(x.start(x.executor("b:1", modeServe, port+1)), "TASK_RUNNING")
	t.Note("the ports lead to %s and %s", x.query(port, "/id"), x.query(port+1, "/id"))
	awaitLaunched()
	t.Note("stdout in the sandbox: %q", t.stdout(x.Framework, "a"))
	x.showUsage("a")

	t.Section("the memory limit grows with a second task")
	t.Note("before: %s", x.query(port, "/memory"))
	t.Note("with it: %s", x.limitWithSecondTask(e, port))

	t.Section("nested containers")
	resp, err := do(post(operatorURL(t.Agent), J{"type": "LAUNCH_NESTED_CONTAINER",
		"launch_nested_container": J{"container_id": x.nestedID("a", "nested"), "command": shell("true")}}))
	t.Note("LAUNCH_NESTED_CONTAINER: %s%s", resp.Status, errnoText(err))

	t.Section("the executor exits with status 3")
	x.Launch(x.task("exit", taskExit, e))
	x.Until("exit", "TASK_FAILED")
	x.showEnd("a")
}

func (x *dockerRun) showUsage(executor string) {
	x.t.Section("its entry in the agent's /containers")
	v, _ := decode([]byte(x.t.Quiet(get(x.t.Agent + "/containers")).Body))
	containers, _ := v.([]any)
	for _, c := range containers {
		if str(c, "framework_id") == x.ID && str(c, "executor_id") == executor {
			keys := strings.Join(sortedKeys(sub(c, "statistics")), ", ")
			x.t.Note("%s", strings.TrimSpace("keys of its statistics: "+keys))
			delete(c.(J), "statistics")
			x.t.ShowValue("the rest", c)
		}
	}
}

// dockerLaunchScenario shows pulls, logins, and launches that fail.
func dockerLaunchScenario(t *T) {
	const port = 31200
	x := newDockerRun(t)
	set := func(key string, value any) func(J) { return func(e J) { dockerOf(e)[key] = value } }
	x.showFailure("an image that does not exist", "none", set("image", x.registry.Address+"/no-such-image"))
	x.showLogins()
	x.showFailure("a URI that cannot be fetched", "fetch", func(e J) {
		add(sub(e, "command"), "uris", J{"value": "/no-such-file"})
	})
	x.showFailure("an entry point that does not exist", "entrypoint",
		set("parameters", []any{parameter("entrypoint", "/no-such-program")}))
	x.showFailure("an unknown parameter", "parameter", set("parameters", []any{parameter("no-such-flag", "x")}))
	mapping := set("port_mappings", []any{J{"host_port": port + 1, "container_port": 80}})
	x.showFailure("a mapped port without port resources", "no-ports", mapping)
	x.showFailure("a mapped port that is not in the resources", "other-port", mapping, port)
	x.showFailure("a mapped port on the host's network", "host", set("network", "HOST"), port+2)

	l, err := net.Listen("tcp", ":31203")
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer l.Close()
	x.showFailure("a mapped port that another program listens on", "taken", func(J) {}, port+3)
	stderr, _ := t.readFile("/frameworks/" + x.ID + "/executors/taken/runs/latest/stderr")
	t.Note("the sandbox's stderr has the reason: %v", strings.Contains(stderr, "address already in use"))

	t.Section("the parameter name")
	e := x.executor("name", modeTask)
	add(dockerOf(e), "parameters", parameter("name", "mine"))
	x.Outcome("the task", x.start(e))
}

func (x *dockerRun) showLogins() {
	t := x.t
	private := t.startRegistry()
	private.challenges.Store(true)
	usePrivate := func(e J) { dockerOf(e)["image"] = private.Address + "/basic" }
	x.showFailure("a registry that wants a login", "no-login", usePrivate)

	t.Section("with a login that is fetched to .docker/config.json")
	file, err := os.CreateTemp("", "conformance")
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if _, err := file.Write(encode(J{"auths": J{private.Address: J{"auth": []byte(registryLogin)}}})); err != nil {
		t.Fatalf("%v", err)
	}
	e := x.executor("login", modeTask)
	usePrivate(e)
	add(sub(e, "command"), "uris", J{"value": file.Name(), "output_file": ".docker/config.json"})
	x.Outcome("the task", x.start(e))

	t.Section("without one, once the engine has the image")
	private.TakeRequests()
	e = x.executor("cached", modeTask)
	usePrivate(e)
	x.Outcome("the task", x.start(e))
	t.Note("the registry was asked for: %s", private.TakeRequests())
	x.showFailure("without one, and with force_pull_image", "forced", func(e J) {
		usePrivate(e)
		dockerOf(e)["force_pull_image"] = true
	})
}

// dockerTimeoutScenario shows containers that the agent destroys. They wait for its timeouts concurrently.
func dockerTimeoutScenario(t *T) {
	x := newDockerRun(t)
	pull, fetch := x.executor("pull", modeTask), x.executor("fetch", modeTask)
	dockerOf(pull)["image"] = x.registry.Address + "/slow"
	add(sub(fetch, "command"), "uris", J{"value": "http://" + x.registry.Address + "/v2/slow/manifests/latest"})
	offer := x.Launch(x.task("stubborn", taskStubborn, x.executor("stubborn", modeTask)))
	x.Until("stubborn", "TASK_RUNNING")
	x.Launch(x.task("pull", taskHold, pull), x.task("fetch", taskHold, fetch),
		x.task("mute", taskHold, x.executor("mute", modeMute)))

	t.Section("an executor that ignores SHUTDOWN")
	x.Send("SHUTDOWN", J{"executor_id": J{"value": "stubborn"}, "agent_id": offer["agent_id"]})
	x.showEnd("stubborn")
	t.Section("an executor that never subscribes")
	x.showEnd("mute")
	t.Section("a pull that takes longer than --executor_registration_timeout")
	x.showEnd("pull")
	t.Section("a download that takes longer")
	x.showEnd("fetch")
	t.Section("an executor that exits with status 7 before the agent knows its process")
	x.showEnd(x.start(x.executor("early", modeEarly)))
}

// dockerRestartScenario shows restarts of the engine and of the agent.
func dockerRestartScenario(t *T) {
	const port = 31300
	t.requireAgentHooks()
	x := newDockerRun(t)
	t.Section("the engine restarts, without live-restore")
	x.Until(x.start(x.executor("engine", modeTask)), "TASK_RUNNING")
	awaitLaunched()
	t.runHook(t.DockerRestart)
	x.showEnd("engine")

	t.Section("the agent restarts, and kills an executor that would resubscribe")
	x.Until(x.start(x.executor("agent", modeServe, port)), "TASK_RUNNING")
	awaitLaunched()
	x.Dedupe = true
	t.runHook(t.AgentStop)
	t.Note("the port while the agent is down: %s", x.query(port, "/id"))
	t.runHook(t.AgentStart)
	x.UpdateAck("agent")
	t.Note("the port afterwards: %s", x.query(port, "/id"))
	offer := x.Launch(x.task("after", taskExit, x.executor("after", modeTask)))
	x.Until("after", "TASK_FAILED")
	x.showRecovery(str(offer, "agent_id", "value"), port+1)
	x.Drop(func(e *Event) bool { return e.Type == "FAILURE" }) // it depends on how early the agent has reregistered

	t.Section("a standalone container crashes the agent")
	e := x.executor("standalone", modeMute)
	_, err := do(post(operatorURL(t.Agent), J{"type": "LAUNCH_CONTAINER", "launch_container": J{
		"container_id": J{"value": "standalone"},
		"command":      e["command"], "container": e["container"], "resources": e["resources"]}}))
	t.Note("the call gets a response: %v", err == nil)
	t.Eventually("the agent is down", eventTimeout, func() bool {
		_, err := do(get(t.Agent + "/health"))
		return err != nil
	})
	t.runHook(t.AgentStop) // waits for the end of its process
}

func (x *dockerRun) showRecovery(agent string, port int) {
	t := x.t
	t.Section("the agent restarts, and recovers an executor that has written pids/libprocess.pid")
	kept := x.recoverable(agent, x.executor("kept", modeServe, port))
	x.Until(x.start(kept), "TASK_RUNNING")
	x.Until(x.start(x.recoverable(agent, x.executor("gone", modeBrief, port+1))), "TASK_RUNNING")
	awaitLaunched()
	t.runHook(t.AgentStop)
	t.Eventually("the second container has released its port", eventTimeout, func() bool {
		conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port+1))
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	t.runHook(t.AgentStart)
	gone := x.QuietUpdate("gone")
	x.Ack(gone)
	s := sub(gone.Body, "update", "status")
	t.Note("one that has exited meanwhile: %s / %s / %s", str(s, "state"), str(s, "reason"), str(s, "message"))
	t.Note("the port afterwards: %s; memory limit: %s", x.query(port, "/id"), x.query(port, "/memory"))

	t.Section("the recovered executor gets another task, and exits")
	t.Note("memory limit: %s", x.limitWithSecondTask(kept, port))
	x.Launch(x.task("exit", taskExit, kept))
	x.Until("exit", "TASK_FAILED")
	x.showEnd("kept")
}

// dockerHangScenario shows an engine that accepts connections, but does not respond.
func dockerHangScenario(t *T) {
	if t.DockerPause == "" || t.DockerResume == "" {
		t.Skipf("needs -docker-pause and -docker-resume")
	}
	const port = 31400
	x := newDockerRun(t)
	warm := x.executor("warm", modeTask)
	offer := x.Launch(x.task("stubborn", taskStubborn, x.executor("stubborn", modeServe, port)),
		x.task("first", taskFinish, warm))
	x.Until("stubborn", "TASK_RUNNING")
	x.Until("first", "TASK_FINISHED")
	awaitLaunched()
	t.runHook(t.DockerPause)
	t.Cleanup(func() { t.runHook(t.DockerResume) })

	t.Section("running executors get tasks, and their exits are noticed")
	x.Launch(x.task("warm", taskExit, warm))
	x.Outcome("the task", "warm")
	x.showEnd("warm")
	x.Send("SHUTDOWN", J{"executor_id": J{"value": "stubborn"}, "agent_id": offer["agent_id"]})
	t.Section("a launch fails after --executor_registration_timeout")
	x.showEnd(x.start(x.executor("new", modeTask)))

	t.Section("an executor that ignores SHUTDOWN is killed, but reported only when the engine responds")
	t.Note("its port: %s; no update: %v", x.query(port, "/id"), x.receivesNone(0, "UPDATE", "FAILURE"))
	t.runHook(t.DockerResume)
	x.showEnd("stubborn")
}
