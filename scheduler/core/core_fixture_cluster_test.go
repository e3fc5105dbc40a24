package core

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const minute = 60_000

// cluster is a fake Mesos that responds immediately. It has agents with capacity for many tasks, in racks that come and
// go. Each task serves as soon as it is launched, unless fails selects it or start is set.
type cluster struct {
	*world
	agents  []*clusterAgent
	waiting []Input
	later   []laterEvent
	fails   func(deploy uint32) bool
	// start is how long an agent needs to start an executor, in ms. Simultaneous starts take
	// turns, and those that wait for more than a minute fail, as in Mesos. If it is set, tasks
	// end as soon as they run.
	start    int64
	timeouts int
	// runTime is how long these tasks run, in ms. If it is set, executors wait for another task,
	// and started counts them.
	runTime int64
	started int
	// needsRevive means that the unused rest of an accepted offer is re-offered only after a REVIVE.
	needsRevive bool
	// renewsOffers means that the end of a task rescinds its agent's offer, so that the next one has its resources.
	renewsOffers bool
	// intercept, if set, gets the calls instead of the master.
	intercept func(Call)
}

type laterEvent struct {
	at int64
	do func()
}

type clusterAgent struct {
	name, rack string
	up         bool
	cpus       int64 // thousandths
	offer      string
	used       int64
	tasks      map[string]int64
	busy       int64 // starting executors until then
}

// newCluster returns a cluster with two agents of 16 CPUs in each rack.
func newCluster(t testing.TB, racks int) *cluster {
	c := &cluster{world: newWorld(t), fails: func(uint32) bool { return false }}
	for i := range 2 * racks {
		c.agents = append(c.agents, &clusterAgent{
			name:  fmt.Sprint("a", i),
			rack:  fmt.Sprint("r", i%racks+1),
			up:    true,
			cpus:  16_000,
			tasks: map[string]int64{},
		})
	}
	c.play(Elected{Scheduler: "s1", Incarnation: "abcd"}, Connecting{})
	c.play(Subscribed{FrameworkID: "f1", Master: "m1:5050"}, c.list())
	return c
}

func (c *cluster) list() Agents {
	list := Agents{}
	for _, a := range c.agents {
		if a.up {
			list.Agents = append(list.Agents, placement.Agent{ID: a.name, Host: a.name, Active: true,
				Total:      placement.Amounts{CPUs: a.cpus, Memory: 1e9, Disk: 1e9},
				Attributes: placement.Attributes{{Name: "rack", Value: a.rack}}})
		}
	}
	return list
}

// play steps with inputs, and then with the inputs that follow from them.
func (c *cluster) play(events ...Input) {
	for events = append(c.waiting, events...); ; events = c.waiting {
		c.waiting = nil
		for _, call := range c.step(events...).Calls {
			if c.intercept != nil {
				c.intercept(call)
			} else {
				c.react(call)
			}
		}
		if len(c.waiting) == 0 {
			return
		}
	}
}

func (c *cluster) react(call Call) {
	switch call := call.(type) {
	case Revive:
		for _, a := range c.agents {
			c.offerAll(a)
		}
	case Decline:
		for _, a := range c.agents {
			if slices.Contains(call.Offers, a.offer) {
				a.offer = ""
			}
		}
	case Accept:
		a := c.agent(call.Agent)
		a.offer = ""
		for _, l := range call.Launches {
			a.tasks[l.Task] = l.Needs.CPUs + 10
			a.used += a.tasks[l.Task]
			c.waiting = append(c.waiting, Accepted{Tasks: []string{l.Task}})
			if c.runTime > 0 && l.Executor.ID != l.Task {
				c.runTask(a, l.Task)
			} else if c.start > 0 {
				c.started++
				c.startExecutor(a, l.Task)
			} else if c.fails(c.core.taskByID[l.Task].rec.Deploy) {
				c.end(a, l.Task, MesosFailed)
			} else {
				c.sendUpdate(a, l.Task, MesosRunning)
			}
		}
		if !c.needsRevive {
			c.offerAll(a)
		}
	case Kill:
		if a := c.agent(call.Agent); a.tasks[call.Task] > 0 {
			c.end(a, call.Task, MesosKilled)
		}
	case Reconcile:
		c.confirmRunning()
	}
}

// confirmRunning responds to a RECONCILE for the tasks that are still running.
func (c *cluster) confirmRunning() {
	for _, a := range c.agents {
		for _, id := range slices.Sorted(maps.Keys(a.tasks)) {
			if t := c.core.taskByID[id]; a.up && t != nil && t.rec.State == taskRunning {
				c.waiting = append(c.waiting, Update{Task: id, Agent: a.name, State: MesosRunning, Source: SourceMaster})
			}
		}
	}
}

// startExecutor starts an executor when it is its turn.
func (c *cluster) startExecutor(a *clusterAgent, task string) {
	a.busy = max(a.busy, c.now) + c.start
	timeout := c.now + minute
	c.later = append(c.later, laterEvent{min(a.busy, timeout), func() {
		switch {
		case c.now < timeout && c.runTime > 0:
			c.runTask(a, task)
			return
		case c.now < timeout:
			c.sendUpdate(a, task, MesosRunning)
			c.end(a, task, MesosFinished)
			return
		}
		c.timeouts++
		c.uuids++
		a.used -= a.tasks[task]
		delete(a.tasks, task)
		c.waiting = append(c.waiting,
			Update{Task: task, Agent: a.name, State: MesosFailed, Source: SourceAgent, UUID: fmt.Append(nil, c.uuids),
				Reason: "EXECUTOR_REGISTRATION_TIMEOUT", Message: "Executor did not register within 1mins"})
	}})
}

// runTask runs a task on an executor that can run others after it.
func (c *cluster) runTask(a *clusterAgent, task string) {
	c.sendUpdate(a, task, MesosRunning)
	c.later = append(c.later, laterEvent{c.now + c.runTime, func() {
		c.end(a, task, MesosFinished)
		last := c.waiting[len(c.waiting)-1].(Update)
		last.Report.Lingers = true
	}})
}

func (c *cluster) agent(name string) *clusterAgent {
	return c.agents[slices.IndexFunc(c.agents, func(a *clusterAgent) bool { return a.name == name })]
}

func (c *cluster) offerAll(a *clusterAgent) {
	if a.up && a.offer == "" && a.cpus > a.used {
		c.offers++
		a.offer = fmt.Sprint("o", c.offers)
		c.waiting = append(c.waiting,
			Offers{[]placement.Offer{{ID: a.offer, Agent: a.name, Host: a.name,
				Attributes: placement.Attributes{{Name: "rack", Value: a.rack}},
				Free:       placement.Amounts{CPUs: a.cpus - a.used, Memory: 1e9, Disk: 1e9}}}})
	}
}

func (c *cluster) end(a *clusterAgent, task string, state MesosState) {
	a.used -= a.tasks[task]
	delete(a.tasks, task)
	if c.renewsOffers && a.offer != "" {
		c.waiting, a.offer = append(c.waiting, Rescinded{a.offer}), ""
	}
	c.sendUpdate(a, task, state)
}

func (c *cluster) sendUpdate(a *clusterAgent, task string, state MesosState) {
	c.uuids++
	source := SourceExecutor
	if state == MesosGone {
		source = SourceMaster
	}
	c.waiting = append(c.waiting,
		Update{Task: task, Agent: a.name, State: state, Source: source, UUID: fmt.Append(nil, c.uuids),
			Report: &api.Report{Phase: api.PhaseRun, Exited: state == MesosFailed, ExitCode: 1}})
}

// rack removes the agents of a rack with all their tasks, or brings them back.
func (c *cluster) rack(name string, up bool) {
	for _, a := range c.agents {
		if a.rack != name || a.up == up {
			continue
		}
		a.up = up
		if up {
			continue
		}
		if a.offer != "" {
			c.waiting = append(c.waiting, Rescinded{a.offer})
			a.offer = ""
		}
		for _, task := range slices.Sorted(maps.Keys(a.tasks)) {
			c.end(a, task, MesosGone)
		}
		c.waiting = append(c.waiting, AgentRemoved{a.name})
	}
	c.play(c.list())
}

// cutOff makes the agents of a rack unreachable, or lets them return with their tasks.
func (c *cluster) cutOff(name string, off bool) {
	state := MesosRunning
	if off {
		state = MesosUnreachable
	}
	for _, a := range c.agents {
		if a.rack != name {
			continue
		}
		if off && a.offer != "" {
			c.waiting = append(c.waiting, Rescinded{a.offer})
			a.offer = ""
		}
		a.up = !off
		for _, task := range slices.Sorted(maps.Keys(a.tasks)) {
			c.sendUpdate(a, task, state)
		}
	}
	c.play()
}

func (c *cluster) submit(op Op) {
	c.requests++
	c.play(Request{ID: c.requests, Actor: "ann", Op: op})
}

func (c *cluster) deploy(spec string) {
	op := PutJob{Supersede: true}
	op.Job = c.job([]byte(spec))
	c.submit(op)
}

// pass lets time pass.
func (c *cluster) pass(ms int64) {
	for end := c.now + ms; ; {
		next := end
		if c.wake != 0 {
			next = min(next, c.wake)
		}
		for _, l := range c.later {
			next = min(next, l.at)
		}
		c.now = max(c.now, next)
		due := c.later
		c.later = nil
		for _, l := range due {
			if l.at <= c.now {
				l.do()
			} else {
				c.later = append(c.later, l)
			}
		}
		c.play()
		if next >= end {
			return
		}
	}
}

// racks counts the tasks of a job by rack, the highest number first: 3/2/2.
func (c *cluster) racks(job string) string {
	counts := map[string]int{}
	for _, a := range c.agents {
		if a.up {
			counts[a.rack] += 0
		}
	}
	for _, t := range c.core.taskByID {
		if t.rec.Job == job && t.live() && t.launched() {
			counts[c.agent(t.rec.Agent).rack]++
		}
	}
	list := slices.Sorted(maps.Values(counts))
	slices.Reverse(list)
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(list), "[]"), " ", "/")
}
