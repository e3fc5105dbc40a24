package core

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/core/connection"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// All agents join at the first subscription of a cluster. They are reported in batches, so
// that launches need not wait until all of them are durable.
const (
	censusBatchSize = 1000
	censusInterval  = 20 // ms
)

func (s *census) beginListing() { s.gone = map[string]bool{} }

// reset discards unreported changes: the next subscription starts with a new list.
func (s *census) reset() { s.gone, s.joining, s.leaving = nil, nil, nil }

// compare finds the agents that joined or are lost, according to the master's list. Placement must
// already know the list.
func (c *census) compare(list Agents) {
	if !c.mesos.subscribed {
		return
	}
	gone := c.gone
	c.reset()
	for _, a := range list.Agents {
		if a.ID != "" && !c.isRecorded(a) && !gone[a.ID] {
			c.joining = append(c.joining, a)
		}
	}
	recovered := make(map[string]bool, len(list.Recovered))
	for _, id := range list.Recovered {
		recovered[id] = true
	}
	for id := range c.known {
		if !c.placer.IsListed(id) && !recovered[id] {
			c.leaving = append(c.leaving, id)
		}
	}
	slices.Sort(c.leaving)
	c.reportBatch()
}

// reportBatch reports a batch of agents, and schedules the next one.
func (c *census) reportBatch() {
	n := min(len(c.leaving), censusBatchSize)
	for _, id := range c.leaving[:n] {
		c.recordLost(id, "the master no longer lists it")
	}
	c.leaving = c.leaving[n:]
	n = min(len(c.joining), censusBatchSize-n)
	for _, a := range c.joining[:n] {
		c.recordJoined(a)
	}
	c.joining = c.joining[n:]
	if len(c.joining)+len(c.leaving) > 0 {
		c.nextBatchAt = c.now + censusInterval
		c.timers.add(timer{at: c.nextBatchAt, kind: timerCensus})
	}
}

func (c *census) reportNextBatch() {
	if c.now >= c.nextBatchAt { // otherwise the timer is for an earlier list
		c.reportBatch()
	}
}

// isRecorded reports whether an agent's record is up to date. Under one ID, Mesos only lets it gain attributes.
func (c *census) isRecorded(a placement.Agent) bool {
	rec := c.known[a.ID]
	return rec != nil && len(rec.Attributes) == 2*len(a.Attributes)
}

// recordJoined records a new agent, or the new attributes of a known one.
func (c *census) recordJoined(a placement.Agent) {
	rec := proto.CloneOf(c.known[a.ID])
	if rec == nil {
		rec = &record.Agent{Id: a.ID, Host: validText(a.Host), JoinedAt: c.now}
		c.noteJoin(a.ID)
		c.emit(&record.Event{Type: "agent.joined", Agent: a.ID, Host: rec.Host})
	}
	rec.Attributes = nil
	for _, at := range a.Attributes {
		rec.Attributes = append(rec.Attributes, validText(at.Name), validText(at.Value))
	}
	c.known[a.ID] = rec
	c.put(record.AgentKey(a.ID), rec)
}

// saveClaim saves the claim on an agent for the next leader.
func (c *census) saveClaim(agent string, claim *record.Claim) {
	if rec := proto.CloneOf(c.known[agent]); rec != nil {
		rec.Claim = claim
		c.save(rec)
	}
}

func (c *census) recordLost(id, reason string) {
	rec := c.known[id]
	if rec == nil {
		return
	}
	delete(c.known, id)
	c.forgetSuspicion(id)
	hasShutDown := c.connections.Apply(id, connection.Removed).From == connection.ShutDown
	isExpected := hasShutDown || c.placer.IsLeaving(id, c.wall()) || c.placer.IsDraining(rec.Host)
	if !isExpected {
		c.noteLoss(id, c.now)
	}
	c.delete(record.AgentKey(id))
	c.emit(&record.Event{Type: "agent.lost", Agent: id, Host: rec.Host, Message: reason})
}

// handleRemoved handles an agent that the master removed.
func (c *census) handleRemoved(id string) {
	if c.gone != nil {
		c.gone[id] = true
	}
	c.joining = slices.DeleteFunc(c.joining, func(a placement.Agent) bool { return a.ID == id })
	c.recordLost(id, "the master removed it")
	c.connections.Apply(id, connection.Removed) // the census may not have had it
	c.queryUnreported(id)
}

// queryUnreported queries the tasks that still seem to run on a removed agent. Mesos reports them first, but the driver
// also gives up agents itself, and does not know their tasks. A launch has its own queries.
func (c *census) queryUnreported(agent string) {
	var names []TaskAgent
	for resident := range c.placer.Residents(agent) {
		if t := resident.(*task); t.live() && t.rec.State != taskUnreachable && t.rec.State != taskLaunching {
			names = append(names, TaskAgent{Task: t.rec.Id, Agent: agent})
		}
	}
	if len(names) > 0 && c.mesos.subscribed {
		slices.SortFunc(names, func(a, b TaskAgent) int { return cmp.Compare(a.Task, b.Task) })
		c.call(Reconcile{Tasks: names})
	}
}
