package sim

import (
	"time"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// neighborID is the ID of another framework's task, so an agent has at most one.
const neighborID = "neighbor"

// neighbor is another framework's task on an agent.
type neighbor struct {
	since time.Time
	// mayBeGone means that the agent has restarted since, perhaps with a new ID.
	mayBeGone bool
}

// startNeighbor runs another framework's task for some minutes, in the schedulers' role or in another one.
func (w *world) startNeighbor() {
	resources, err := model.ParseResources("cpus:0.4;mem:100")
	if err != nil {
		panic(err)
	}
	a, role := w.pickBusyAgent(), pick(w, ownRole, "other")
	task := model.NeighborTask{Agent: a.name, ID: neighborID, Role: role, Resources: resources}
	if !w.model.StartNeighborTask(w.now, task) {
		return
	}
	w.trace("a neighbor in the role %s starts on %s", role, a.name)
	a.neighbor = &neighbor{since: w.now}
	w.after(w.randDuration(30*time.Minute), a.endNeighbor)
}

func (a *agent) endNeighbor() {
	if a.neighbor != nil {
		a.w.trace("the neighbor on %s ends", a.name)
		a.w.model.EndNeighborTask(a.w.now, a.name, neighborID)
		a.neighbor = nil
	}
}

// checkNeighbors checks that the end of a drain warns of a neighbor that has been there throughout.
func (d *decision) checkNeighbors() {
	for _, e := range d.Events {
		switch {
		case e.Type == "agent.draining" && !d.holdBefore(e.Host).MovesTasks():
			d.drainingSince[e.Host] = d.c.w.now
		case e.Type == "agent.drained":
			d.checkDrainedEvent(e)
		}
	}
}

func (d *decision) checkDrainedEvent(e *record.Event) {
	a := d.c.w.byHost[e.Host]
	if !a.up || a.neighbor == nil || a.neighbor.mayBeGone {
		return
	}
	if began := maxTime(d.drainingSince[e.Host], d.electedAt); !a.neighbor.since.Before(began) {
		return
	}
	d.c.w.cover("machine drained beside a neighbor")
	if e.Reason == "" {
		d.c.fail("a drain warns of other frameworks: %s is drained, and has had a task of one since %s",
			e.Host, a.neighbor.since.Format(time.TimeOnly))
	}
}
