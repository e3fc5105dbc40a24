package core

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/hold"
)

// drainBatch indexes the machines of a request in batches. It follows from their states.
type drainBatch struct {
	occupied int             // how many machines count toward it
	queue    []string        // the hosts that wait for a turn in it, sorted
	blocked  map[string]bool // those of them that await a job
}

// indexBatches moves a machine from the batches of its previous state to those of its current one.
func (h *holds) indexBatches(m *hostHold, before hold.State) {
	host := m.rec.Host
	for _, id := range m.state.OccupiedBatches() {
		h.batch(id).occupied++
	}
	for _, id := range before.OccupiedBatches() {
		h.batch(id).occupied--
		h.forgetUnusedBatch(id)
	}
	from, to := before.Queue.GetBatchId(), m.state.Queue.GetBatchId()
	if from != "" && from != to {
		h.batch(from).dequeue(host)
		h.forgetUnusedBatch(from)
	}
	if to != "" {
		h.batch(to).enqueue(host, m.state.Awaits)
	}
}

// batch returns the batch with an ID, and adds it if necessary.
func (h *holds) batch(id string) *drainBatch {
	if h.batches[id] == nil {
		h.batches[id] = &drainBatch{blocked: map[string]bool{}}
	}
	return h.batches[id]
}

func (h *holds) forgetUnusedBatch(id string) {
	if b := h.batches[id]; b.occupied == 0 && len(b.queue) == 0 {
		delete(h.batches, id)
	}
}

// enqueue adds a host to the queue, unless it is there, and notes whether it awaits a job.
func (b *drainBatch) enqueue(host, awaits string) {
	if i, isQueued := slices.BinarySearch(b.queue, host); !isQueued {
		b.queue = slices.Insert(b.queue, i, host)
	}
	if awaits == "" {
		delete(b.blocked, host)
	} else {
		b.blocked[host] = true
	}
}

func (b *drainBatch) dequeue(host string) {
	delete(b.blocked, host)
	if i, _ := slices.BinarySearch(b.queue, host); i > 0 {
		b.queue = slices.Delete(b.queue, i, i+1)
	} else {
		b.queue = b.queue[1:] // the usual case, which need not move the others
	}
}

// advanceBatches gives the next machines of each batch their turns. The newest batch goes first, since a machine that
// it starts also counts toward the older ones that it waits in.
func (h *holds) advanceBatches() {
	var recovering map[string][]string
	down := outages{}
	for _, id := range slices.Backward(sortedKeys(h.batches)) {
		b := h.batches[id]
		if b == nil || len(b.queue) == 0 {
			continue
		}
		if recovering == nil {
			recovering = h.recoveringJobs()
		}
		for _, m := range h.nextInBatch(b, recovering[id], down) {
			h.startWaitingTurns(m)
			h.armHoldTimer(h.now) // it may be empty already
		}
		h.settleMachines()
	}
}

// nextInBatch returns the machines whose turn has come, and records which jobs keep others from theirs. A machine that
// is active again still counts toward its batch until its evicted instances have recovered; recovering has a job for
// each such machine.
func (h *holds) nextInBatch(b *drainBatch, recovering []string, down outages) (next []*hostHold) {
	room := int(h.byHost[b.queue[0]].state.Queue.BatchSize) - b.occupied
	awaited := map[string]string{}
	for host := range b.blocked {
		awaited[host] = ""
	}
	for _, host := range b.queue {
		if len(next) >= room {
			break
		}
		if len(next)+len(recovering) >= room {
			awaited[host] = recovering[0]
			break
		}
		m := h.byHost[host]
		if job := h.admitDrain(m, down); job != "" {
			awaited[host] = job
		} else {
			next = append(next, m)
		}
	}
	for _, host := range sortedKeys(awaited) {
		h.setAwaits(h.byHost[host], awaited[host])
	}
	return next
}

// startWaitingTurns begins a machine's turn in all its batches, so that it is drained only once.
func (h *holds) startWaitingTurns(m *hostHold) {
	for _, each := range m.state.Holds {
		if each.Waits() {
			h.startTurn(m, each.Request)
		}
	}
}

func (h *holds) setAwaits(m *hostHold, job string) {
	if m.rec.Awaits != job {
		h.edit(m).Awaits = job
		h.reindex(m)
	}
}
