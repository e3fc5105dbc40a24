package cli

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/api"
)

// printProcesses lists the processes of a task with sidecars or hooks, with their resource usage if it is known.
func printProcesses(o *output, t *api.Task, used []api.ProcessUsage) {
	table := o.table("PROCESS", "STATE", "RESTARTS", "CPUS", "MEMORY", "LAST END")
	add := func(name, state, restarts, end string) {
		cpus, memory := "", ""
		for _, u := range used {
			if u.Name == name {
				cpus, memory = formatCores(u.CPUs), formatSize(u.Memory)
			}
		}
		table.Add(name, o.state(state), restarts, cpus, memory, end)
	}
	if t.State == "running" {
		add(api.MainProcess, t.State, "", "")
	}
	for _, p := range t.Processes {
		restarts := ""
		if p.Restarts > 0 {
			restarts = fmt.Sprint(p.Restarts)
		}
		add(p.Name, string(p.State), restarts, cmp.Or(p.CheckFailure(), p.Message))
	}
	table.print()
}

// processProblem describes an unhealthy sidecar or hook of a live task, or one that is still running after the main
// process has ended, or a failing check or unreachable port. It returns "" if there is none.
func processProblem(t *api.Task) string {
	if t.EndedAt != nil {
		return ""
	}
	for _, p := range t.Processes {
		switch {
		case p.State == api.ProcessRestarting && p.ExitCode != nil && *p.ExitCode == 0:
			// A clean exit: the sidecar runs periodically.
		case p.State == api.ProcessRestarting:
			return "sidecar " + p.Name + " is crash-looping" + prefixed(": ", p.Message)
		case p.State == api.ProcessStarting:
			return "sidecar " + p.Name + " has not been healthy yet" + prefixed(": ", cmp.Or(p.Message, p.Check))
		case p.State == api.ProcessFailed:
			return p.Name + " has failed" + prefixed(": ", p.Message)
		case p.State == api.ProcessRunning && t.State == "killing":
			return p.Name + " is still running"
		}
	}
	return cmp.Or(t.CheckFailure(), t.SidecarFailure(), portProblem(t))
}

// portProblem returns why a port of a running task is unreachable, or "". Executors report that as a failed check
// without a count.
func portProblem(t *api.Task) string {
	if t.State != "running" || t.CheckFailures > 0 {
		return ""
	}
	return t.Check
}
