package fault

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/e2e/fault/exchange"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// callAudit checks the schedulers' calls, as recorded by the master, against the journal at that time.
type callAudit struct {
	journal     *journalReader    // nil if the journal is not in ZooKeeper
	streams     map[string]string // schedulers' URLs by stream
	subscribed  map[*epoch]uint64 // number of SUBSCRIBE calls
	launched    map[string]exchange.Line
	killed      map[string]exchange.Line
	ended       map[string]exchange.Line // first terminal update of each task
	unreachable map[string]exchange.Line // first update that reports the task's agent as unreachable
	states      map[string]string        // of updates, by UUID

	disconnections []disconnection
}

// maxCallDelay is how long a call of a former leader may take to reach the master, unless its successor's
// SUBSCRIBE takes even longer.
const maxCallDelay = 500 * time.Millisecond

// checkCalls checks the calls one by one.
func (w *world) checkCalls(lines []exchange.Line) (*callAudit, error) {
	c := &callAudit{journal: w.journal, streams: map[string]string{}, subscribed: map[*epoch]uint64{},
		launched: map[string]exchange.Line{}, killed: map[string]exchange.Line{}, ended: map[string]exchange.Line{},
		unreachable: map[string]exchange.Line{}, states: map[string]string{}, disconnections: w.disconnections}
	for _, l := range lines {
		if err := c.check(l); err != nil {
			return nil, violationf("at %s %s said %s %v: %w", l.At.Format("15:04:05.000000"), c.streams[l.Stream],
				l.Kind, l.Tasks, err)
		}
	}
	return c, nil
}

func (c *callAudit) check(l exchange.Line) error {
	if l.Kind == "UPDATE" {
		task := l.Tasks[0].ID
		if _, duplicate := c.ended[task]; terminalStates[l.State] && !duplicate {
			c.ended[task] = l
		}
		if _, duplicate := c.unreachable[task]; l.State == "TASK_UNREACHABLE" && !duplicate {
			c.unreachable[task] = l
		}
		c.states[l.UUID] = l.State
		return nil
	}
	if l.Kind == "SUBSCRIBE" {
		c.streams[l.Stream] = l.URL
	}
	if !l.IsCall() {
		return nil
	}
	if err := c.checkLeader(l); err != nil || !l.IsAccepted() {
		return err
	}
	switch l.Kind {
	case "ACCEPT":
		for _, t := range l.Tasks {
			if before, twice := c.launched[t.ID]; twice {
				return fmt.Errorf("%s was launched before, at %s", t.ID, before.At)
			}
			c.launched[t.ID] = l
			if err := c.checkLaunch(l, t); err != nil {
				return err
			}
		}
	case "KILL":
		c.killed[l.Tasks[0].ID] = l
		return c.checkKill(l)
	case "ACKNOWLEDGE":
		return c.checkAck(l)
	}
	return nil
}

// checkLeader checks that deposed schedulers send no calls, and that SUBSCRIBE follows a journal entry.
func (c *callAudit) checkLeader(l exchange.Line) error {
	url := c.streams[l.Stream]
	if url == "" {
		return fmt.Errorf("nobody has subscribed with its stream")
	}
	if c.journal == nil {
		return nil
	}
	if l.Kind != "SUBSCRIBE" {
		e, before := c.journal.epochAt(l.At), c.journal.epochAt(l.At.Add(-maxCallDelay))
		if e != nil && c.subscribed[e] == 0 {
			before = c.journal.epochAt(e.at.Add(-time.Millisecond))
		}
		if e == nil || e.writer != url && (before == nil || before.writer != url) {
			return fmt.Errorf("the last epoch to begin was %v", e)
		}
		return nil
	}
	e := c.journal.epochAt(l.At)
	if e == nil || e.writer != url {
		return fmt.Errorf("the last epoch to begin was %v", e)
	}
	c.subscribed[e]++
	versions := c.journal.versionsUntil(record.KeyLeader, l.At)
	if leader := versions[len(versions)-1].record.(*record.Leader); leader.Subscriptions < c.subscribed[e] {
		return fmt.Errorf("it was call %d of epoch %d, in whose journal were %d by then",
			c.subscribed[e], e.number, leader.Subscriptions)
	}
	return nil
}

// checkLaunch checks that the current leader decided a launch and that the decision is durable.
func (c *callAudit) checkLaunch(l exchange.Line, t exchange.Task) error {
	if c.journal == nil {
		return nil
	}
	for _, v := range c.journal.versionsUntil(record.TaskKey(t.ID), l.At) {
		rec, ok := v.record.(*record.Task)
		if ok && rec.State == record.TaskState_TASK_STATE_LAUNCHING && rec.Agent == t.Agent &&
			v.epoch.writer == c.streams[l.Stream] {
			return nil
		}
	}
	return fmt.Errorf("no launch of %s on %s was in the journal by then", t.ID, t.Agent)
}

// checkKill checks that a killed task was to be stopped or is unknown.
func (c *callAudit) checkKill(l exchange.Line) error {
	if c.journal == nil {
		return nil
	}
	versions := c.journal.taskVersionsUntil(l.Tasks[0].ID, l.At)
	if n := len(versions); n > 0 && versions[n-1] != nil && !versions[n-1].State.Terminal() &&
		versions[n-1].StopAt == 0 {
		return fmt.Errorf("the journal had it %v by then, and not to be stopped", versions[n-1].State)
	}
	return nil
}

// checkAck checks that an acknowledged update is durable, or that it is about an unknown task.
func (c *callAudit) checkAck(l exchange.Line) error {
	if c.journal == nil {
		return nil
	}
	versions := c.journal.taskVersionsUntil(l.Tasks[0].ID, l.At)
	n := len(versions)
	if n == 0 || versions[n-1] == nil || versions[n-1].State.Terminal() {
		return nil
	}
	for _, v := range versions {
		if v != nil && hex.EncodeToString(v.UpdateUuid) == l.UUID {
			return nil
		}
	}
	if stateOrder[c.states[l.UUID]] <
		stateOrder["TASK_"+strings.TrimPrefix(versions[n-1].State.String(), "TASK_STATE_")] {
		return nil // a late update
	}
	return fmt.Errorf("nothing of the update to %s was in the journal by then, but %v",
		c.states[l.UUID], versions[n-1].State)
}

// stateOrder has the order of a task's states.
var stateOrder = map[string]int{
	"TASK_LAUNCHING": 1, "TASK_STAGING": 2, "TASK_STARTING": 3, "TASK_RUNNING": 4, "TASK_KILLING": 5,
}

// auditCalls checks every launch and every kill.
func (w *world) auditCalls() error {
	until := time.Now()
	lines, err := w.mesos.exchanges()
	if err != nil {
		return err
	}
	if w.journal == nil {
		_, err := w.checkCalls(lines)
		return err
	}
	if err := w.journal.catchUp(); err != nil { // including everything written before those lines
		return err
	}
	return w.journal.read(func() error {
		c, err := w.checkCalls(lines)
		if err != nil {
			return err
		}
		for id := range c.launched {
			if len(w.journal.history[record.TaskKey(id)]) == 0 {
				return violationf("task %s was launched, and never was in the journal", id)
			}
		}
		for id, l := range c.killed {
			if v := w.journal.taskVersionsUntil(id, time.Now()); len(v) > 0 && v[len(v)-1] != nil &&
				!v[len(v)-1].State.Terminal() {
				return fmt.Errorf("task %s was killed at %s, and is %v", id, l.At, v[len(v)-1].State)
			}
		}
		if err := w.journal.tasks(until, c.checkFinalState); err != nil {
			return err
		}
		return c.checkNoOverlap(until)
	})
}

// checkFinalState checks that a task's final state matches Mesos's updates.
func (c *callAudit) checkFinalState(t *record.Task) error {
	_, launched := c.launched[t.Id]
	_, killed := c.killed[t.Id]
	end, over := c.ended[t.Id]
	switch {
	case t.LaunchedAt == 0:
		if launched {
			return violationf("task %s was launched, and the journal says it is %v", t.Id, t.State)
		}
	case !t.State.Terminal():
		if !launched {
			return fmt.Errorf("task %s is %v, and Mesos was never told to launch it", t.Id, t.State)
		}
	case !launched && t.State != record.TaskState_TASK_STATE_LOST:
		return violationf("task %s is %v (%s), and Mesos was never told to launch it", t.Id, t.State, t.Message)
	case launched && !over: // or the task was replaced, and is killed if it returns
		return fmt.Errorf("task %s is %v (%s), and Mesos never reported that it ended", t.Id, t.State, t.Message)
	case t.State == record.TaskState_TASK_STATE_KILLED && !killed:
		return violationf("task %s was killed, says the journal, and Mesos was never told to", t.Id)
	case t.State == record.TaskState_TASK_STATE_FINISHED && end.State != "TASK_FINISHED":
		return violationf("task %s has finished, says the journal, and Mesos said %s", t.Id, end.State)
	}
	return nil
}

// checkNoOverlap checks that no instance or run had two live tasks at the same time, except while a deploy replaced one
// with the other, or the agent of a stopping task was disconnected.
func (c *callAudit) checkNoOverlap(until time.Time) error {
	type live struct {
		*record.Task
		from, to time.Time
	}
	lives := map[string][]live{}
	_ = c.journal.tasks(until, func(t *record.Task) error {
		from, launched := c.launched[t.Id]
		if !launched || t.Job == web {
			return nil
		}
		l := live{t, from.At, until}
		if end, over := c.ended[t.Id]; over {
			l.to = end.At
		}
		if away, prev := c.unreachable[t.Id]; prev && t.State == record.TaskState_TASK_STATE_LOST && t.Job == lone {
			l.to = away.At // as configured in the job
		}
		slot := fmt.Sprintf("%s/%s%d", t.Job, t.Run, t.Instance)
		lives[slot] = append(lives[slot], l)
		return nil
	})
	for slot, all := range lives {
		for i, a := range all {
			for _, b := range all[i+1:] {
				overlaps := a.from.Before(b.to) && b.from.Before(a.to)
				isDeployed := strings.HasPrefix(a.Job, heldPrefix) && a.Deploy != b.Deploy
				if overlaps && !isDeployed && !c.mayFollowEarly(a.Task, b.Task) && !c.mayFollowEarly(b.Task, a.Task) {
					return violationf("%s had two tasks at once: %s from %s to %s, %s from %s to %s", slot,
						a.Id, a.from.Format("05.000"), a.to.Format("05.000"), b.Id, b.from.Format("05.000"),
						b.to.Format("05.000"))
				}
			}
		}
	}
	return nil
}

// mayFollowEarly reports whether the rules of services let next start before old has ended. They do if old is stopping
// on a disconnected agent, which may never return.
func (c *callAudit) mayFollowEarly(old, next *record.Task) bool {
	isStopping := old.StopAt != 0 && old.StopAt <= next.CreatedAt
	created := time.UnixMilli(next.CreatedAt)
	return old.Run == "" && isStopping && slices.ContainsFunc(c.disconnections, func(d disconnection) bool {
		return c.launched[old.Id].At.Before(d.to) && created.After(d.from) && created.Before(d.to)
	})
}

// disconnection is a period in which the master may have had no connection to any agent.
type disconnection struct{ from, to time.Time }

// noteDisconnection records such a period, which ends now.
func (w *world) noteDisconnection(from time.Time) {
	w.disconnections = append(w.disconnections, disconnection{from, time.Now()})
}

// callsSince returns a scheduler's calls since a time, including rejected ones.
func (w *world) callsSince(s *scheduler, at time.Time) ([]string, error) {
	lines, err := w.mesos.exchanges()
	if err != nil {
		return nil, err
	}
	streams := map[string]string{}
	var output []string
	for _, l := range lines {
		if l.Kind == "SUBSCRIBE" {
			streams[l.Stream] = l.URL
		}
		if l.IsCall() && streams[l.Stream] == s.url && l.At.After(at) {
			output = append(output,
				fmt.Sprintf("%s %s %v, answered %d", l.At.Format("15:04:05.000"), l.Kind, l.Tasks, l.Status))
		}
	}
	return output, nil
}
