package sim

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// balancer simulates an external load balancer. It applies each request at most once, after a delay, regardless of
// which scheduler sends it and how often.
type balancer struct {
	upstreams map[string]map[string]bool  // addresses, by service
	outcomes  map[string]*balancerOutcome // by request
	lost      map[upstream]bool           // those that a fault removed and that have not been re-added
	tasks     map[upstream]string         // that each was last added for
}

// upstream is an address of a service. Services reuse each other's addresses.
type upstream struct{ service, address string }

// balancerOutcome is the outcome of a request. Even if it was applied, the scheduler may not learn that.
type balancerOutcome struct{ finished, succeeded bool }

const balancerTimeout = 30 * time.Second

// addBalancer puts a service behind the load balancer.
func addBalancer(_ *world, spec *api.Spec) {
	spec.Balancer = &api.Balancer{Groups: []string{"main"}, Path: "/", Timeout: api.Duration(balancerTimeout)}
}

// sendUpstreamChange sends the next request to the load balancer, and delivers its response.
func (s *schedulerProcess) sendUpstreamChange() bool {
	if len(s.upstreamChanges) == 0 {
		return false
	}
	c := s.upstreamChanges[0]
	s.upstreamChanges = s.upstreamChanges[1:]
	w, b := s.w, &s.w.balancer
	o := b.outcomes[c.Request]
	if o == nil {
		o = &balancerOutcome{}
		b.outcomes[c.Request] = o
		w.after(w.randDuration(10*time.Second), func() { b.apply(w, c, o) })
	} else {
		w.trace("load balancer is asked again by the next leader")
	}
	core := s.core
	var respond func()
	respond = func() {
		switch {
		case s.core != core: // another leadership sends its own request
		case !o.finished:
			w.after(time.Second, respond)
		default:
			s.whenRunning(func() {
				if s.core == core {
					s.inbox = append(s.inbox, upstreamsChanged(c, o.succeeded))
				}
			})
		}
	}
	w.after(time.Second, respond)
	return true
}

func upstreamsChanged(c core.ChangeUpstreams, done bool) core.Input {
	return core.UpstreamsChanged{Job: c.Job, Request: c.Request, Done: done, Message: "template"}
}

func (b *balancer) apply(w *world, c core.ChangeUpstreams, o *balancerOutcome) {
	o.finished, o.succeeded = true, w.calm || !w.chance(4)
	if !o.succeeded && w.chance(2) {
		w.trace("load balancer refuses")
		return
	}
	if !o.succeeded {
		w.trace("load balancer does it, and nobody learns of it")
	}
	addrs := b.upstreams[c.Service.Service]
	if addrs == nil {
		addrs = map[string]bool{}
		b.upstreams[c.Service.Service] = addrs
	}
	for _, u := range c.Remove {
		delete(addrs, u.Address)
	}
	for _, u := range slices.Concat(c.Keep, c.Add) {
		addrs[u.Address] = true
		b.tasks[upstream{c.Service.Service, u.Address}] = u.Task
		delete(b.lost, upstream{c.Service.Service, u.Address})
	}
}

// addressOf returns a task's load balancer service and address, or empty strings if it has no load balancer.
func (c *checks) addressOf(t *record.Task) (service, address string) {
	if !c.w.has(withBalancer) || t.Run != "" || len(t.Ports) == 0 {
		return "", ""
	}
	return strings.ReplaceAll(t.Job, "/", "-"), fmt.Sprintf("%s:%d", t.Host, t.Ports[0])
}

// inEndpoints reports whether a job's endpoints include a task.
func inEndpoints(j *record.Job, t *record.Task) bool {
	return t.Deploy != j.Withheld && (j.ServingOnly == 0 || j.ServingOnly == t.Deploy)
}

// checkRouted checks that an instance is ready only after it was added to its load balancer.
func (c *checks) checkRouted(t *record.Task) {
	if d := c.w.journal.deploy(t.Job, t.Deploy); d == nil ||
		d.State.Terminal() && c.specOf(d).Update.Strategy == api.StrategyBlueGreen {
		return // a set that never served remains when its deploy fails, and only then is added to the load balancer
	}
	if before := c.deploys.before[t.Job]; before != nil && !inEndpoints(before, t) {
		return // it became ready without traffic, and the entry has then switched to its set
	}
	service, address := c.addressOf(t)
	// Else it switches sets.
	if j := c.w.journal.job(t.Job); address != "" && j != nil && inEndpoints(j, t) &&
		(j.Withheld == 0 || t.Deploy == j.Withheld) &&
		!c.w.balancer.upstreams[service][address] && !c.w.balancer.lost[upstream{service, address}] {
		c.fail("ready is what its load balancer has: %s is ready, and %s is not among %v",
			t.Id, address, slices.Sorted(maps.Keys(c.w.balancer.upstreams[service])))
	}
}

// checkRemovedBeforeKill checks that a task is removed from its load balancer before it is killed, unless the removal
// times out.
func (c *checks) checkRemovedBeforeKill(id string) {
	t := c.w.journal.task(id)
	if t == nil || t.StopAt == 0 {
		return
	}
	service, address := c.addressOf(t)
	u, _ := c.w.journal.decoded[record.UpstreamsKey(t.Job)].(*record.Upstreams)
	if address != "" && c.w.balancer.upstreams[service][address] && u.Has(id) &&
		t.KillAt-t.StopAt < 2*balancerTimeout.Milliseconds() {
		c.fail("out of the load balancer before the KILL: %s is killed %d ms after its stop, "+
			"and still gets requests at %s", id, t.KillAt-t.StopAt, address)
	}
}

// balancerMismatch describes a difference between the load balancer's upstreams and the serving instances, or returns
// "".
func (c *checks) balancerMismatch() string {
	if !c.w.has(withBalancer) {
		return ""
	}
	wanted := map[string]map[string]bool{}
	for _, t := range c.w.journal.liveTasks() {
		if service, address := c.addressOf(t); address != "" && t.Ready && t.StopAt == 0 &&
			inEndpoints(c.w.journal.job(t.Job), t) {
			if wanted[service] == nil {
				wanted[service] = map[string]bool{}
			}
			wanted[service][address] = true
		}
	}
	for service, addrs := range c.w.balancer.upstreams {
		if !maps.Equal(addrs, wanted[service]) && len(addrs)+len(wanted[service]) > 0 {
			return fmt.Sprintf("the load balancer has what serves: of %s it has %v, and these serve: %v", service,
				slices.Sorted(maps.Keys(addrs)), slices.Sorted(maps.Keys(wanted[service])))
		}
	}
	return ""
}

// announce tells a leader that the durable tasks and deploys that wait for their ServerSets are in them.
func (s *schedulerProcess) announce() {
	in := core.Announced{Deploys: map[string]uint32{}}
	for _, t := range s.w.journal.live.byKey {
		if t.Proven && !t.Ready && t.StopAt == 0 {
			in.Tasks = append(in.Tasks, t.Id)
		}
	}
	for _, j := range s.w.journal.jobRecords {
		if j.Switching != 0 || s.w.journal.waitsToBeAnnounced(j) {
			in.Deploys[j.Key] = j.Deploy
		}
	}
	if len(in.Tasks)+len(in.Deploys) > 0 {
		slices.Sort(in.Tasks)
		s.inbox = append(s.inbox, in)
	}
}

// waitsToBeAnnounced reports whether a job has an unfinished change in place with announce settings.
func (s *state) waitsToBeAnnounced(j *record.Job) bool {
	d, _ := s.decoded[record.DeployKey(j.Key, j.Deploy)].(*record.Deploy)
	return d != nil && d.IsInPlace() && !d.State.Terminal() && bytes.Contains(d.Spec, []byte(`"announce"`))
}

// removeUnknown removes the services for which a restored state has no upstreams, as an operator has to.
func (b *balancer) removeUnknown(restored *state) {
	maps.DeleteFunc(b.upstreams, func(service string, _ map[string]bool) bool {
		return restored.decoded[record.UpstreamsKey(strings.Replace(service, "-", "/", 2))] == nil
	})
}
