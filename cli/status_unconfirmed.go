package cli

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/staleness"
)

// unconfirmedSuffix qualifies a summary of tasks, some of which are counted by their last known state.
func unconfirmedSuffix(j api.Job) string {
	switch c := j.Tasks; {
	case j.MesosAwaySince != nil && c.Running+c.Starting > 0:
		return " (unconfirmed)"
	case staleness.CountUnconfirmed(c) > 0:
		return fmt.Sprintf(" (%d unconfirmed)", staleness.CountUnconfirmed(c))
	}
	return ""
}

// printMesosAway says how old the state of a job is, if the scheduler has no master.
func printMesosAway(o *output, j *api.Job) {
	if j.MesosAwaySince != nil {
		o.printf("This is its state of %s ago: %s.\n", o.since(j.MesosAwaySince), staleness.MesosAway(*j.MesosAwaySince))
	}
}

// unconfirmedNotes returns the note for each unconfirmed task of a job, by task ID.
func unconfirmedNotes(j *api.Job) map[string]string {
	notes := make(map[string]string, len(j.Unconfirmed))
	for _, t := range j.Unconfirmed {
		notes[t.ID] = "unconfirmed"
	}
	return notes
}

// printUnconfirmed explains the tasks whose agents are not connected to the master.
func printUnconfirmed(o *output, j *api.Job) {
	if len(j.Unconfirmed) == 0 {
		return
	}
	shown := min(len(j.Unconfirmed), maxTasksExplained)
	for _, t := range j.Unconfirmed[:shown] {
		o.printf("%s is unconfirmed: its agent %s has not returned since it lost the Mesos master.\n",
			targetName(&api.Task{Job: j.Job, Instance: t.Instance, Run: t.Run}), t.Host)
	}
	if more := len(j.Unconfirmed) - shown; more > 0 {
		o.printf("%d more unconfirmed: `perigee status %s` marks them.\n", more, j.Job)
	}
	o.println("  An unconfirmed task may be running or dead. It keeps its last known state, " +
		"and stays in routing if it was ready.")
	o.println("  Agents usually return within seconds. Otherwise the task becomes unreachable when the master's pings have")
	o.println("  timed out, or after --agent_reregister_timeout if the master has failed over. The job's `unreachable`")
	o.println("  setting decides when it is replaced.")
	o.println("  Check the machine, and start its Mesos agent. If it is dead, `perigee agent drain HOST` moves " +
		"instances sooner.")
	o.println("  Do not mark the agent as gone yet: Mesos would not report its tasks.")
}
