package core

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// A failed request is retried after a delay that doubles from balancerWaitMin to balancerWaitMax, in
	// ms.
	balancerWaitMin = 1_000
	balancerWaitMax = 60_000
	// maxBalancerAttempts is the number of consecutive failures after which the removal of a job stops waiting
	// for its load balancer.
	maxBalancerAttempts = 10
)

// upstreamState is the state of a task in its load balancer.
type upstreamState uint8

const (
	upstreamUnknown upstreamState = iota // absent or unconfirmed
	upstreamPending                      // a request to add or remove it is in flight
	upstreamAdded
)

// upstreams are the instances registered with a job's load balancer.
type upstreams struct {
	entry[*record.Upstreams]
	sent bool // this leader has sent the request in rec.Change
	// holdsKills means that some KILL waits for the load balancer; see task.holdKill.
	holdsKills bool
	// hasTriedRemoval means that this leader has sent a request since the job's removal began.
	hasTriedRemoval bool

	// State derived from the load balancer's lists.
	listAtResponse uint64 // number of the newest list at the last response
	foreign        bool   // the service has instances of other schedulers
	losses         int    // how many lists in a row lacked instances
	ignoreUntil    int64
}

// ChangeUpstreams requests that a load balancer add and remove instances. The response is an UpstreamsChanged. A new
// leader resends an outstanding request with the same ID.
type ChangeUpstreams struct {
	Job, Request string
	Service      BalancedService
	Add, Remove  []*record.Upstream
	Keep         []*record.Upstream // confirmed before, and sent again in case the load balancer lost them
	Delete       bool               // the job is being removed, and Remove has all of its remaining instances
}

// Announced reports what has waited for a ServerSet, and is now in it.
type Announced struct {
	Tasks   []string
	Deploys map[string]uint32 // changes in place, by job
}

func (Announced) isInput() {}

// routingOf returns the spec that defines how requests reach a task.
func routingOf(t *task) *api.Spec {
	j := t.job
	return j.deploy(service.RoutingDeploy(deploysOf{j}, j.rec, t.rec.Deploy).Number).class.spec
}

func balancerOf(t *task) *api.Balancer { return routingOf(t).Balancer }

func getsTraffic(t *task) bool { return t.job.rec.GetsTraffic(t.rec) }

// awaitsRoute reports whether a healthy task must wait until requests can reach it.
func (s *state) awaitsRoute(t *task) bool {
	awaitsBalancer := getsTraffic(t) && balancerOf(t) != nil && t.upstream != upstreamAdded
	// Routers may still have the set that a switch leaves, but get no new task of it.
	missesSwitch := t.job.rec.Switching != 0 && !getsTraffic(t)
	return awaitsBalancer || missesSwitch || s.awaitsServerSet(t)
}

// handleAnnounced marks tasks ready that were only waiting for their announcement.
func (ts *tasks) handleAnnounced(e Announced) {
	for _, id := range e.Tasks {
		if t := ts.taskByID[id]; t != nil && t.rec.Proven {
			t.announced = true
			ts.maybeMarkReady(t)
		}
	}
}

// markDeregistered records that a task is not in its load balancer. A stopping task gets no new requests then, so its
// wait is cut to its drain delay.
func (ts *tasks) markDeregistered(t *task) {
	t.upstream = upstreamUnknown
	drain, _ := t.class.spec.Drains()
	due := ts.now + drain.Millis()
	if t.live() && t.stopping() && (due < t.rec.KillAt || t.isKillHeld) {
		t.isKillHeld = false
		ts.editTask(t).KillAt = due
		ts.kill(t)
	}
}

func (u *upstreams) service() (s BalancedService) {
	_ = json.Unmarshal(u.rec.Service, &s) // written by core
	return s
}

// matches reports whether the service was last sent to the load balancer with the configuration b.
func (u *upstreams) matches(b api.Balancer) bool {
	known, _ := json.Marshal(u.service().Balancer)
	wanted, _ := json.Marshal(b)
	return string(known) == string(wanted)
}

func (b *balancers) edit(j *job) *record.Upstreams {
	return change(&b.ledger, &j.upstreams.entry, proto.CloneOf, func(u *record.Upstreams) string {
		return record.UpstreamsKey(u.Job)
	})
}

// load sets the load balancer state of the job's tasks from its record.
func (b *balancers) load(j *job) {
	known := upstreamAdded
	if j.upstreams.rec.Restored { // they may have been removed since the restored backup
		known = upstreamPending
	}
	for _, u := range j.upstreams.rec.All {
		b.setState(u, known)
	}
	for _, u := range slices.Concat(j.upstreams.rec.Change.GetAdd(), j.upstreams.rec.Change.GetRemove()) {
		b.setState(u, upstreamPending)
	}
}

func (b *balancers) setState(u *record.Upstream, state upstreamState) {
	if t := b.taskByID[u.Task]; t != nil && !u.Unsure {
		t.upstream = state
	}
}

// queueSync queues a reconciled job for syncChanged, if it uses a load balancer.
func (b *balancers) queueSync(j *job) {
	if !j.syncQueued && (j.upstreams != nil || j.target().class.spec.Balancer != nil) {
		j.syncQueued = true
		b.changed = append(b.changed, j)
	}
}

// syncChanged updates the load balancers of reconciled jobs, and reports whether any job must be reconciled
// again.
func (b *balancers) syncChanged() bool {
	jobs := b.changed
	b.changed = nil
	for _, j := range jobs {
		j.syncQueued = false
		if !j.gone {
			b.trace.job(j, Reconciling)
			b.syncJob(j)
		}
	}
	return len(b.dirty) > 0
}

// syncJob sends a job's upstream changes to its load balancer. Only one request is in flight at a time; later changes
// go into the next one.
func (b *balancers) syncJob(j *job) {
	b.updateReadiness(j)
	b.reviewHeldKills(j)
	if u := j.upstreams; u != nil && u.rec.Change != nil {
		if !u.sent {
			b.send(j)
		}
		return
	}
	add, remove := b.diff(j)
	spec := j.target().class.spec
	same := spec.Balancer == nil || j.upstreams != nil && j.upstreams.matches(*spec.Balancer)
	switch {
	case j.upstreams == nil && len(add) == 0:
		return
	case j.upstreams == nil:
		j.upstreams = &upstreams{entry: entryOf(&record.Upstreams{Job: j.rec.Key})}
	case len(add)+len(remove) == 0 && len(j.upstreams.rec.All) == 0:
		if !j.upstreams.rec.Restored || j.rec.Removing || spec.Balancer == nil { // else see findOutdated
			b.deleteUpstreams(j)
		}
		return
	case len(add)+len(remove) == 0 && same && !j.upstreams.rec.IsFailing():
		return
	case j.rec.Removing && j.upstreams.rec.Failures >= maxBalancerAttempts && j.upstreams.hasTriedRemoval:
		b.emit(&record.Event{Type: "job.balancer_failed", Job: j.rec.Key, Actor: byPerigee,
			Reason: fmt.Sprintf("gave up: the load balancer may still have %s", formatAddresses(remove))})
		b.deleteUpstreams(j)
		return
	case j.upstreams.rec.RetryAt > b.now && j.upstreams.rec.RetryAt <= b.now+balancerWaitMax:
		// Else an earlier leader's clock was ahead.
		b.touchAt(j, j.upstreams.rec.RetryAt)
		return
	}
	rec := b.edit(j)
	if spec.Balancer != nil {
		rec.Service = encodeService(spec)
	}
	isLeaving := j.rec.Removing || spec.Balancer == nil
	if isLeaving && rec.IsFailing() { // the newest settings may be the cause
		if working := j.lastWorkingService(); working != nil {
			rec.Service = encodeService(working)
		}
	}
	j.upstreams.hasTriedRemoval = j.rec.Removing
	rec.Change = &record.UpstreamChange{Id: b.newID(), Add: add, Remove: remove,
		Delete: j.rec.Removing && len(add) == 0 && len(remove) == len(rec.All) && !j.upstreams.foreign}
	rec.Change.CreatedAt = b.now
	if isLeaving {
		if successor := b.successor(j); successor != nil { // keep its path and options
			rec.Change.Delete = false
			rec.Service = encodeService(successor.target().class.spec)
		}
	}
	for _, u := range slices.Concat(add, remove) {
		b.setState(u, upstreamPending)
	}
	b.send(j)
}

// updateReadiness marks the job's healthy tasks ready if they have nothing left to wait for.
func (b *balancers) updateReadiness(j *job) {
	for _, s := range j.slots {
		for _, t := range s.live {
			if t.rec.Proven {
				b.tasks.maybeMarkReady(t)
			}
		}
	}
}

func (b *balancers) deleteUpstreams(j *job) {
	b.edit(j)
	j.upstreams.gone = true
	j.upstreams = nil
	b.touch(j) // a job being removed waits for this
}

func (b *balancers) send(j *job) {
	u := j.upstreams
	u.sent = true
	c := u.rec.Change
	b.ready.Upstreams = append(b.ready.Upstreams, ChangeUpstreams{Job: j.rec.Key, Request: c.Id, Service: u.service(),
		Add: c.Add, Remove: c.Remove, Keep: unchangedUpstreams(u.rec.All, c), Delete: c.Delete})
}

// unchangedUpstreams returns the upstreams that c neither adds nor removes.
func unchangedUpstreams(all []*record.Upstream, c *record.UpstreamChange) (rest []*record.Upstream) {
	changed := map[string]bool{}
	for _, u := range slices.Concat(c.Add, c.Remove) {
		changed[u.Address] = true
	}
	for _, u := range all {
		if !changed[u.Address] {
			rest = append(rest, u)
		}
	}
	return rest
}

// diff returns the instances to add to the load balancer, and those to remove from it.
func (b *balancers) diff(j *job) (add, remove []*record.Upstream) {
	wanted := map[string]*record.Upstream{}
	for _, s := range j.slots {
		for t := range s.withPresumedLost {
			if u := b.upstreamOf(t); u != nil {
				wanted[u.Address] = u
				add = append(add, u)
			}
		}
	}
	if j.upstreams == nil {
		return add, nil
	}
	registered := map[string]bool{}
	for i, u := range j.upstreams.rec.All {
		switch w := wanted[u.Address]; {
		case w == nil, w.Group != u.Group: // the load balancer identifies upstreams by address and group
			remove = append(remove, u)
		case !u.Unsure && !j.upstreams.rec.Restored:
			registered[u.Address] = true
			if w.Task != u.Task { // a new task reuses the port of one that ended
				b.edit(j).All[i].Task = w.Task
				b.setState(w, upstreamAdded)
				b.tasks.maybeMarkReady(b.taskByID[w.Task])
			}
		}
	}
	return slices.DeleteFunc(add, func(u *record.Upstream) bool { return registered[u.Address] }), remove
}

// mayJoin reports whether a task that is not ready yet belongs in the load balancer. One on a disconnected agent does
// not while another serves its instance. It then sets a timer, since nothing touches the job when an agent returns.
func (b *balancers) mayJoin(t *task) bool {
	if t.rec.Proven && b.isDisconnected(t) && t.hasServingSibling() {
		b.touchAt(t.job, b.now+capacityWait)
		return t.job.slot(t.rec.Instance).find(b.serves) == nil
	}
	return t.rec.Proven
}

// upstreamOf returns the load balancer's entry for a task, nil if it should have none.
func (b *balancers) upstreamOf(t *task) *record.Upstream {
	balancer := balancerOf(t)
	canServe := t.rec.State == taskRunning && !t.stopping() && (t.rec.Ready || b.mayJoin(t))
	if balancer == nil || !(canServe || t.rec.IsUnconfirmedEndpoint()) || !getsTraffic(t) {
		return nil
	}
	port := max(0, slices.Index(t.class.spec.Ports, balancer.Port))
	if port >= len(t.rec.Ports) {
		return nil
	}
	host := t.rec.Host
	if strings.Contains(host, ":") {
		host = "[" + host + "]" // IPv6
	}
	return &record.Upstream{
		Address: fmt.Sprintf("%s:%d", host, t.rec.Ports[port]),
		Task:    t.rec.Id,
		Rack:    b.placer.Attribute(t.rec, "rack"),
		Group:   balancer.UpstreamGroup,
	}
}
