package guarantees

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// balancerTime is how long the load balancer takes for a request.
const balancerTime = 600 * time.Millisecond

var (
	coreConfig = core.Config{Overhead: placement.Amounts{CPUs: 10, Memory: 32_000},
		ReplaceAfter: quickReplacement.Milliseconds(), PreemptAfter: 100, Preflights: true,
		History: true, FinishedFor: time.Hour.Milliseconds(),
		Policy: admit.Policy{Balancer: true, Vault: true, DefaultUser: "nobody"}}
	driverOptions = mesos.Options{
		Executor: mesos.ExecutorOptions{URL: "http://scheduler/executor", SHA256: strings.Repeat("0", 64)}}
)

// leader is the real core, with an engine and a driver that neither fail nor take time.
type leader struct {
	journal      map[string]core.Record
	core         *core.Core
	translator   *mesos.Translator
	subscription model.Response
	inbox        []core.Input
	wake         time.Time
	steps        uint64
}

// elect replaces the leader by one that knows only the journal.
func (w *world) elect() {
	if w.core != nil {
		w.mesos.Closed(w.now, w.subscription.Stream)
	}
	w.leader = leader{journal: w.journal, translator: mesos.NewTranslator(driverOptions)}
	w.core = must(core.Load(coreConfig, func(yield func(string, core.Record) bool) {
		for _, key := range slices.Sorted(maps.Keys(w.journal)) {
			if !yield(key, w.journal[key]) {
				return
			}
		}
	}))
	for _, t := range w.tasks {
		t.announced = nil
	}
	w.send(core.Elected{Scheduler: "s", Incarnation: "test"},
		core.Connecting{})
	w.deliver()
}

func (l *leader) send(inputs ...core.Input) { l.inbox = append(l.inbox, inputs...) }

// step runs core on its inbox, checks the result, and performs the effects.
func (w *world) step() []core.Reply {
	if w.job != nil && w.since(w.latest().progressAt) >= unreadyGrace && w.isObstructed() {
		w.obstructedAt = w.now
	}
	ready := w.core.Step(w.now.UnixMilli(), w.inbox)
	w.inbox = w.inbox[:0]
	w.steps++
	w.wake = time.Time{}
	if ready.Wake != 0 {
		w.wake = time.UnixMilli(ready.Wake)
	}
	w.commit(ready.Writes, ready.Events)
	for _, c := range ready.Calls {
		w.call(c)
	}
	for _, query := range ready.GateQueries {
		w.queryGate(query)
	}
	for _, change := range ready.Upstreams {
		w.changeUpstreams(change)
	}
	for _, p := range ready.Preflights {
		w.checkSystem(p)
	}
	return ready.Replies
}

func (w *world) commit(writes []core.Write, events []*record.Event) {
	for _, write := range writes {
		if write.Record == nil {
			delete(w.journal, write.Key)
		} else {
			w.journal[write.Key] = write.Record
		}
	}
	w.observe(writes)
	if w.isAnnounced {
		w.announce()
		w.announceChanges(writes)
	}
	if w.batch != nil {
		w.batch.observe(writes, events)
	}
}

func (w *world) call(call core.Call) {
	switch c := call.(type) {
	case core.Subscribe:
		w.subscription = w.mesos.Subscribe(w.now, w.translator.Subscribe(c))
	case core.ListAgents:
		w.listAgents()
	case core.Accept:
		w.callMaster(c)
		w.send(c.Response(""))
		if len(c.Operations) > 0 {
			w.listAgents()
		}
	default:
		w.callMaster(c)
	}
}

func (w *world) callMaster(c core.Call) {
	if message := must(w.translator.Call(c)); message != nil {
		w.mesos.Call(w.now, w.subscription.StreamUUID, message)
	}
}

func (w *world) listAgents() {
	resp := w.mesos.Operate(w.now, &master.Call{Type: master.Call_GET_AGENTS})
	list := w.translator.Agents(resp.Master.GetAgents)
	for i := range list.Agents {
		list.Agents[i].Images.Mesos.Run = true // the driver reads that from the agent's flags
	}
	w.send(core.ListingAgents{}, list)
}

func (w *world) receive(e model.SchedulerEvent) {
	if e.Stream != w.subscription.Stream {
		return
	}
	if e.Event.Type == scheduler.Event_SUBSCRIBED {
		id := e.Event.Subscribed.FrameworkID.Value
		w.translator.Subscribed(id)
		w.send(core.Subscribed{FrameworkID: id, Master: "master:5050"})
		w.listAgents()
		return
	}
	if input := w.translator.Event(e.Event); input != nil {
		w.send(input)
	}
	if w.translator.AgentsDue() {
		w.listAgents()
	}
}

func (w *world) queryGate(q core.GateQuery) {
	decision := api.GateWait
	if w.isReleased {
		decision = api.GateGo
	}
	if w.latest().isRejected {
		decision = api.GateStop
	}
	w.send(core.GateResponse{Job: q.Question.Job, Deploy: q.Question.Deploy, Step: q.Step, Decision: decision})
}

func (w *world) changeUpstreams(c core.ChangeUpstreams) {
	for _, u := range c.Add {
		w.checkUpstream(c.Request, w.task(u.Task))
	}
	w.balancerRequest = c.Request
	sender := w.core
	delay := w.downFor(preflight.Balancer)
	w.after(balancerTime+delay, func() {
		if delay > 0 && w.core != sender { // the request never arrived
			return
		}
		for _, u := range c.Remove {
			delete(w.upstreams, u.Task)
		}
		for _, u := range slices.Concat(c.Keep, c.Add) {
			w.upstreams[w.listenerOf(u)] = true
		}
		w.tracef("  upstreams: %v", w.upstreams)
		if w.core == sender {
			w.send(core.UpstreamsChanged{Job: c.Job, Request: c.Request, Done: true})
		}
	})
}

// listenerOf returns the task at an upstream's address. During an outage, another may have taken over the port.
func (w *world) listenerOf(u *record.Upstream) string {
	hasAddress := func(t *task) bool { return t.Proven && fmt.Sprint(t.Host, ":", t.Ports[0]) == u.Address }
	if t := find(w.tasks, hasAddress); t != nil {
		return t.Id
	}
	return u.Task
}

// announce confirms the endpoints that wait for their entry in ZooKeeper.
func (w *world) announce() {
	for _, t := range w.tasks {
		if t.Proven && t.announced != t.Task {
			t.announced = t.Task
			w.send(core.Announced{Tasks: []string{t.Id}})
		}
	}
}

// announceChanges confirms a blue-green switch, and the settings of a change in place.
func (w *world) announceChanges(writes []core.Write) {
	for _, write := range writes {
		if j, ok := write.Record.(*record.Job); ok && j.Switching != 0 {
			w.send(core.Announced{Deploys: map[string]uint32{j.Key: j.Switching}})
		}
		r, ok := write.Record.(*record.Rollout)
		if ok && !r.Announced && w.journal[record.DeployKey(r.Job, r.Deploy)].(*record.Deploy).IsInPlace() {
			w.send(core.Announced{Deploys: map[string]uint32{r.Job: r.Deploy}})
		}
	}
}
