package core

import (
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// registrationTimeout is Mesos's reason for an executor that did not register in time.
const registrationTimeout = "EXECUTOR_REGISTRATION_TIMEOUT"

// observeStart measures from a status update how long a task's executor took to start.
func (m *master) observeStart(t *task, to record.TaskState, reason string) {
	if !t.Starting() || !t.rec.Started && (to == taskStaging || to == taskUnreachable) {
		return
	}
	// Updates may have been missed before this subscription, so earlier launches cannot be timed. A stalled master
	// says nothing about the agent.
	timed := t.rec.LaunchedAt >= m.mesos.since && m.mesos.stalls.after(t.rec.LaunchedAt) == 0 &&
		(t.rec.Started || reason == registrationTimeout)
	m.census.saveStartTime(t.rec.Agent, m.placer.FinishStart(t, timed))
}

// saveStartTime saves an agent's time per start for the next leader, if it has doubled or
// halved.
func (c *census) saveStartTime(agent string, perStart int64) {
	rec := c.known[agent]
	if rec == nil || perStart == 0 || perStart < 2*rec.StartTurn && rec.StartTurn < 2*perStart {
		return
	}
	rec = proto.CloneOf(rec)
	rec.StartTurn = perStart
	c.save(rec)
}

// save replaces the record of a known agent.
func (c *census) save(rec *record.Agent) {
	agent := rec.Id
	c.known[agent] = rec
	c.write(record.AgentKey(agent), func() Record {
		if current := c.known[agent]; current != nil {
			return current
		}
		return nil // lost in the same step
	})
}
