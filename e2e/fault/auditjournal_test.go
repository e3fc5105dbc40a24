package fault

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// auditJournal checks that responses, events and decisions match the journal, and were in it first.
func (w *world) auditJournal() error {
	if w.journal == nil {
		return nil
	}
	received := map[*consumer][]api.Event{} // before the journal is read, which then has all of them
	for _, c := range w.consumers {
		events, err := c.all()
		if err != nil {
			return err
		}
		received[c] = events
	}
	if err := w.journal.catchUp(); err != nil {
		return err
	}
	return w.journal.read(func() error {
		for _, check := range []func() error{w.auditResponses, w.auditElections, w.auditAgents, w.auditInstants} {
			if err := check(); err != nil {
				return err
			}
		}
		return w.auditReceived(received)
	})
}

// auditResponses checks that each write was durable before the response, and was performed only once.
func (w *world) auditResponses() error {
	for key, at := range w.responses.all() {
		versions := w.journal.history[record.IdempotencyKey(key)]
		switch {
		case len(versions) == 0:
			return violationf("the write %s was acknowledged, and is not in the journal", key)
		case len(versions) > 1:
			return violationf("the write %s is in the entries %d and %d", key, versions[0].index, versions[1].index)
		case versions[0].at.After(at):
			return violationf("the write %s was acknowledged at %s, and written at %s", key, at, versions[0].at)
		}
	}
	return nil
}

// auditElections checks that there is one event for each new leader.
func (w *world) auditElections() error {
	elected := 0
	for _, e := range w.journal.events {
		if e.Type == "scheduler.elected" {
			elected++
		}
	}
	if n := len(w.journal.epochs); n != elected {
		return violationf("there were %d epochs and %d elections", n, elected)
	}
	return nil
}

// auditAgents checks that each agent joined and was lost alternately, under all leaders, and that the
// current agents are those in Mesos.
func (w *world) auditAgents() error {
	joined := map[string]bool{}
	for _, e := range w.journal.events {
		switch e.Type {
		case "agent.joined":
			if joined[e.Agent] {
				return violationf("agent %s has joined twice", e.Agent)
			}
			joined[e.Agent] = true
		case "agent.lost":
			if !joined[e.Agent] {
				return violationf("agent %s was lost, and had not joined", e.Agent)
			}
			delete(joined, e.Agent)
		}
	}
	known, err := w.mesos.knownAgents()
	if err == nil && !slices.Equal(slices.Sorted(maps.Keys(joined)), slices.Sorted(maps.Keys(known))) {
		err = fmt.Errorf("the agents %v have joined, and Mesos has %v", joined, known)
	}
	return err
}

// auditInstants checks that the journal entry for each instant of the cron contains the decision and its
// run, and that there are no gaps.
func (w *world) auditInstants() error {
	through, last := int64(0), int64(0)
	for _, g := range w.journal.groups {
		before := through
		if j, ok := g.puts[record.JobKey(tick)].(*record.Job); ok {
			if before == 0 { // the entry that creates the job may have its first run too
				before = j.CreatedAt / 1000
				last = before - before%int64(tickEvery/time.Second)
			}
			if j.DecidedThrough < through {
				return violationf("entry %d: the cron had decided through %d, and now through %d",
					g.last, through, j.DecidedThrough)
			}
			through = j.DecidedThrough
		}
		var fresh []int64
		for key, m := range g.puts {
			r, ok := m.(*record.Run)
			if ok && r.Job == tick && w.journal.history[key][0].index == indexOf(w.journal.history[key], g.last) {
				fresh = append(fresh, r.Instant)
			}
		}
		slices.Sort(fresh)
		for _, instant := range fresh {
			if instant <= before || instant > through {
				return violationf("entry %d has the run of instant %d, and decides those after %d through %d",
					g.last, instant, before, through)
			}
			if instant != last+int64(tickEvery/time.Second) {
				return violationf("entry %d: after the instant %d came %d", g.last, last, instant)
			}
			last = instant
		}
		if last != 0 && through >= last+int64(tickEvery/time.Second) {
			return violationf("entry %d decides through %d, and the last run is that of %d", g.last, through, last)
		}
	}
	return nil
}

// indexOf returns the index of the last version up to an entry.
func indexOf(versions []version, through uint64) uint64 {
	for n := len(versions) - 1; n >= 0; n-- {
		if versions[n].index <= through {
			return versions[n].index
		}
	}
	return 0
}

// auditReceived checks that every consumer received all events in the journal, in order, from its first
// event on.
func (w *world) auditReceived(received map[*consumer][]api.Event) error {
	var incarnation string
	if versions := w.journal.history[record.KeyCluster]; len(versions) > 0 {
		incarnation = versions[0].record.(*record.Cluster).Incarnation
	}
	var all []string
	at := map[string]int{}
	for n, e := range w.journal.events {
		id := incarnation + "-" + strconv.FormatUint(e.index, 10) + "-" + strconv.Itoa(e.ordinal)
		at[id] = n
		all = append(all, id+" "+e.Type)
	}
	for c, events := range received {
		if len(events) == 0 {
			continue
		}
		begin, ok := at[events[0].ID]
		if !ok {
			return violationf("the consumer %s was told of %s, which is not in the journal", c.name, events[0].ID)
		}
		for i, e := range events {
			summary := e.ID + " " + strings.TrimPrefix(e.Type, "dev.perigee.")
			switch {
			case begin+i >= len(all):
				return violationf("the consumer %s was told of %s, which is not in the journal", c.name, summary)
			case all[begin+i] != summary:
				return violationf("the consumer %s was told of %s, where the journal has %s",
					c.name, summary, all[begin+i])
			}
		}
	}
	return nil
}
