package sim

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/eventtest"
	"github.com/perigee-sched/perigee/scheduler/events/cloudevent"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// eventChecks tracks the events, as consumers see them.
type eventChecks struct {
	shapes      map[eventShape]bool
	tasks       map[string]*taskEvents
	written     []*record.Task  // in this entry
	removedJobs map[string]bool // jobs that were removed
	agents      map[string]bool // agents that joined and were not lost since
	lost        map[string]int  // by agent: how often it was lost
	removed     map[string]int  // by agent: how often the master removed it
	unavailable map[string]bool // agents that are unreachable or gone in the master's registry
}

// taskEvents are the states of a task that events have reported.
type taskEvents struct {
	transitions []*record.Moment
	ended       bool
}

func newEventChecks() eventChecks {
	return eventChecks{tasks: map[string]*taskEvents{}, removedJobs: map[string]bool{}, agents: map[string]bool{},
		lost: map[string]int{}, removed: map[string]int{}, unavailable: map[string]bool{},
		shapes: map[eventShape]bool{}}
}

// checkEvent checks an event against the catalogue. Each agent alternates between joined and lost, and is lost no more
// often than the master removed it. No event follows the end of a task or the removal of a job.
func (c *checks) checkEvent(e *record.Event) {
	c.checkCatalogue(e)
	c.checkJobEvent(e)
	c.checkHolds(e)
	switch kind, verb, _ := strings.Cut(e.Type, "."); kind {
	case "task":
		c.checkTaskEvent(e, verb)
		if verb == "preempted" && !strings.Contains(e.About[0], "/prod/") {
			c.fail("only production preempts: %s made room for %s", e.Task, e.About[0])
		}
		if verb == "restart_asked" {
			c.tasks.replaceRequested[e.Task] = true // the record's flag may be cleared by the time the entry is written
			if strings.Contains(e.Message+e.Reason, "dedicated") {
				c.w.cover("intruder moved by a rebalance")
			}
		}
	case "volume":
		c.w.cover("volume " + verb)
	case "agent":
		if verb == "joined" || verb == "lost" {
			c.checkAgentEvent(e, verb)
		}
	}
}

// eventShape is what the catalogue constrains in an event.
type eventShape struct {
	typ, state string
	fields     uint64 // a bit for each one that is set
}

// checkCatalogue checks the first event of each shape. Checking all would take a fifth of a simulation's time.
func (c *checks) checkCatalogue(e *record.Event) {
	shape, v := eventShape{typ: e.Type, state: e.State}, reflect.ValueOf(e).Elem()
	for i := range v.NumField() {
		if !v.Field(i).IsZero() {
			shape.fields |= 1 << i
		}
	}
	if c.events.shapes[shape] {
		return
	}
	c.events.shapes[shape] = true
	b, err := json.Marshal(cloudevent.New("sim", "siml-1-0", e))
	if err == nil {
		err = eventtest.Check(b)
	}
	if err != nil {
		c.fail("events are as the catalogue says: %v", err)
	}
}

func (c *checks) checkJobEvent(e *record.Event) {
	switch {
	case e.Job == "", strings.Contains(e.Type, "volume"): // volumes outlive their jobs
	case e.Type == "job.quarantined", e.Type == "job.released": // a quarantine is of a name
	case e.Type == "job.removed":
		c.events.removedJobs[e.Job] = true
	case e.Type == "job.created":
		delete(c.events.removedJobs, e.Job)
	case c.events.removedJobs[e.Job]:
		c.fail("events of a job are in order: %s was emitted for %s, which was removed", e.Type, e.Job)
	}
}

func (c *checks) checkTaskEvent(e *record.Event, verb string) {
	t := c.events.tasks[e.Task]
	if t == nil {
		t = &taskEvents{}
		c.events.tasks[e.Task] = t
	}
	if t.ended {
		c.fail("events of a task are in order: %s of %s was emitted after the task ended", e.Type, e.Task)
	}
	number, ok := record.TaskState_value["TASK_STATE_"+strings.ToUpper(verb)]
	if !ok {
		return
	}
	state := record.TaskState(number)
	t.transitions = append(t.transitions, &record.Moment{At: e.At, State: state, Message: e.Message, Reason: e.Reason})
	t.ended = state.Terminal()
}

// checkTimelines checks that the events about a task's states match its timeline. The timeline may start
// with that of earlier launches that were lost.
func (c *checks) checkTimelines() {
	for _, t := range c.events.written {
		events, timeline := c.events.tasks[t.Id], t.Moments()
		if events == nil {
			c.fail("events of a task are its timeline: no event was emitted for %s, which is %v", t.Id, t.State)
		}
		if earlier := len(timeline) - len(events.transitions); earlier > 0 && t.Run != "" &&
			timeline[earlier-1].State == record.TaskState_TASK_STATE_LOST {
			timeline = timeline[earlier:]
		}
		kept := timeline
		if len(kept) < len(events.transitions) { // the core omits some between the first and the last ones
			kept = kept[min(2, len(kept)):]
		}
		last := events.transitions[max(0, len(events.transitions)-len(kept)):]
		if !slices.EqualFunc(kept, last, sameMoment) {
			c.fail("events of a task are its timeline: %s has %v, and its events are %v",
				t.Id, timeline, events.transitions)
		}
	}
	c.events.written = c.events.written[:0]
}

// sameMoment compares an entry of a timeline with its event. A state whose update the executor has held begins before
// its event.
func sameMoment(entry, event *record.Moment) bool {
	held := entry.At < event.At && (entry.State == taskStarting || entry.State == record.TaskState_TASK_STATE_RUNNING)
	return (entry.At == event.At || held) && entry.State == event.State && entry.Message == event.Message &&
		entry.Reason == event.Reason
}

func (c *checks) checkAgentEvent(e *record.Event, verb string) {
	ev := &c.events
	joins := verb == "joined"
	if ev.agents[e.Agent] == joins {
		c.fail("an agent joins and is lost in turn: %s of %s was emitted twice in a row", e.Type, e.Agent)
	}
	if joins {
		ev.agents[e.Agent] = true
		if ev.lost[e.Agent] > 0 {
			c.w.cover("agent joins again")
		}
		return
	}
	delete(ev.agents, e.Agent)
	c.w.cover("agent lost")
	ev.lost[e.Agent]++
	if ev.lost[e.Agent] > ev.removed[e.Agent] {
		c.fail("no agent is lost that the master has: %s is lost for the %d. time, and it gave it up %d times",
			e.Agent, ev.lost[e.Agent], ev.removed[e.Agent])
	}
}

// observeRegistry records the state of an agent in the master's registry.
func (c *checks) observeRegistry(key string, value []byte) {
	id, ok := strings.CutPrefix(key, "agent/")
	if !ok {
		return
	}
	var r struct {
		Unreachable time.Time `json:"unreachable"`
		Gone        bool      `json:"gone"`
	}
	if err := json.Unmarshal(value, &r); err != nil && value != nil {
		c.fail("the registry has %s as %q: %v", id, value, err)
	}
	unavailable := value == nil || r.Gone || !r.Unreachable.IsZero()
	if unavailable && !c.events.unavailable[id] {
		c.events.removed[id]++
	}
	c.events.unavailable[id] = unavailable
}

// agentMismatch describes a difference between the agents that joined and the master's agents, or returns "".
func (c *checks) agentMismatch() string {
	for _, id := range slices.Sorted(maps.Keys(c.events.unavailable)) {
		if ok := !c.events.unavailable[id]; ok != c.events.agents[id] {
			return fmt.Sprintf("agent %s is the master's: %v, and has joined: %v", id, ok, c.events.agents[id])
		}
	}
	for key, m := range c.w.journal.decoded {
		if a, ok := m.(*record.Agent); ok && !c.events.agents[a.Id] {
			return fmt.Sprintf("%s is there, and has not joined", key)
		}
	}
	return ""
}
