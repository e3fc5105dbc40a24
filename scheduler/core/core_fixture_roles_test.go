package core

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

const (
	public       = "slave_public"
	plentyMemory = 1e9
)

// sharedCluster is a cluster whose Mesos allocates CPUs to several roles, each second and after a REVIVE.
type sharedCluster struct {
	*cluster
	machines []*sharedMachine
	// order is that in which roles get the unreserved CPUs, as their dominant shares would decide.
	order      []string
	forbidden  []string
	subscribed []string // further roles
	suppressed map[string]bool
	attempts   []string // the further roles of each SUBSCRIBE
}

type sharedMachine struct {
	*clusterAgent
	attributes placement.Attributes
	reserved   map[string]int64 // thousandths of CPUs, by role; under "" the unreserved ones
	taken      map[string]cpuShare
	refusals   map[string]cpuRefusal
	neighbors  placement.Neighbors
	inOurRole  placement.Amounts // used by another framework
}

// cpuShare is the CPUs of a task or an offer.
type cpuShare struct {
	role                 string
	reserved, unreserved int64
}

type cpuRefusal struct {
	cpuShare
	until int64
}

// newSharedCluster returns a cluster without agents, in which edge/*/* may use the role slave_public.
func newSharedCluster(t testing.TB) *sharedCluster {
	c := &sharedCluster{cluster: newCluster(t, 0), order: []string{public, "db", ""}}
	c.intercept = c.handle
	c.cfg.Roles = placement.RolePolicy{Own: "perigee", Grants: []placement.RoleGrant{{Jobs: "edge/*/*", Role: public}}}
	c.cfg.Production = DefaultProduction
	c.failOver()
	return c
}

// join adds an agent with unreserved and reserved CPUs, and attributes as name=value.
func (c *sharedCluster) join(host string, unreserved, forPublic int64, attributes ...string) *sharedMachine {
	m := &sharedMachine{clusterAgent: &clusterAgent{name: host, up: true, tasks: map[string]int64{}},
		reserved: map[string]int64{"": unreserved * 1000, public: forPublic * 1000},
		taken:    map[string]cpuShare{}, refusals: map[string]cpuRefusal{}}
	for _, text := range attributes {
		name, value, _ := strings.Cut(text, "=")
		m.attributes = append(m.attributes, placement.Attribute{Name: name, Value: value})
	}
	c.machines, c.agents = append(c.machines, m), append(c.agents, m.clusterAgent)
	c.play(ListingAgents{}, c.listing())
	return m
}

func (c *sharedCluster) failOver() {
	c.load()
	c.waiting = nil
	c.play(Elected{Scheduler: "s2", Incarnation: "efgh"}, Connecting{})
}

func (c *sharedCluster) listing() (list Agents) {
	for _, m := range c.machines {
		a := placement.Agent{ID: m.name, Host: m.name, Active: true, Attributes: m.attributes, Neighbors: m.neighbors,
			Total: placement.Amounts{CPUs: m.reserved[""], Memory: plentyMemory}, Allocated: m.inOurRole}
		for id := range m.tasks {
			if t := c.core.taskByID[id]; t != nil {
				a.Allocated = a.Allocated.Plus(t.Class().TaskNeed())
			}
		}
		if cpus := m.reserved[public]; cpus > 0 {
			a.Roles = []placement.RoleSize{{Role: public, Total: a.Total.Plus(placement.Amounts{CPUs: cpus}),
				Storage: &placement.Storage{Unreservable: placement.Amounts{CPUs: cpus}}}}
		}
		if m.reserved[""] == 0 {
			a.OtherRole = public
		}
		list.Agents = append(list.Agents, a)
	}
	return list
}

func (c *sharedCluster) isForbidden(roles []string) bool {
	return slices.ContainsFunc(roles, func(role string) bool { return slices.Contains(c.forbidden, role) })
}

func (c *sharedCluster) handle(call Call) {
	switch call := call.(type) {
	case Subscribe:
		c.subscribe(call)
	case UpdateRoles:
		if c.isForbidden(call.Roles) {
			c.waiting = append(c.waiting, RolesUpdated{Roles: call.Roles, Refusal: "Not authorized"})
			return
		}
		c.subscribed, c.waiting = call.Roles, append(c.waiting, RolesUpdated{Roles: call.Roles})
		for _, role := range c.order {
			c.suppressed[role] = !slices.Contains(call.Unsuppressed, role)
		}
	case Suppress:
		c.suppressed[call.Role] = true
	case Revive:
		require.True(c.t, call.Role == "" || slices.Contains(c.subscribed, call.Role), "REVIVE for %q", call.Role)
		c.suppressed[call.Role] = false
		for _, m := range c.machines {
			delete(m.refusals, call.Role)
		}
		c.allocate()
	case Decline:
		for _, m := range c.machines {
			for _, id := range call.Offers {
				if share, ok := m.taken[id]; ok {
					m.refusals[share.role] = cpuRefusal{share, c.now + int64(call.RefuseSeconds*1000)}
					delete(m.taken, id)
				}
			}
		}
	case Accept:
		c.accept(call)
	case Kill:
		delete(c.machine(call.Agent).taken, call.Task)
		c.react(call)
	case ListAgents:
		c.waiting = append(c.waiting, ListingAgents{}, c.listing())
	default:
		c.react(call)
	}
}

func (c *sharedCluster) subscribe(call Subscribe) {
	c.attempts = append(c.attempts, strings.Join(call.Roles, "+"))
	if c.isForbidden(call.Roles) {
		c.waiting = append(c.waiting, Disconnected{Reason: "Not authorized", RefusesRoles: true}, Connecting{})
		return
	}
	c.subscribed, c.suppressed = call.Roles, map[string]bool{"": call.Suppressed, public: true, "db": true}
	for _, m := range c.machines {
		maps.DeleteFunc(m.taken, func(id string, _ cpuShare) bool { return m.tasks[id] == 0 })
	}
	c.waiting = append(c.waiting, Subscribed{FrameworkID: "f1"}, ListingAgents{}, c.listing())
}

func (c *sharedCluster) machine(name string) *sharedMachine {
	return c.machines[slices.IndexFunc(c.machines, func(m *sharedMachine) bool { return m.name == name })]
}

func (c *sharedCluster) accept(call Accept) {
	m := c.machine(call.Agent)
	pool := cpuShare{role: m.taken[call.Offers[0]].role}
	for _, id := range call.Offers {
		require.Equal(c.t, pool.role, m.taken[id].role, "an ACCEPT combines roles")
		pool.reserved, pool.unreserved = pool.reserved+m.taken[id].reserved, pool.unreserved+m.taken[id].unreserved
		delete(m.taken, id)
	}
	for _, l := range call.Launches {
		require.Equal(c.t, l.Spec.MesosRole, pool.role, "the role of %s", l.Name)
		need := l.Needs.CPUs + 10
		share := cpuShare{pool.role, min(need, pool.reserved), max(need-pool.reserved, 0)}
		pool.reserved, pool.unreserved = pool.reserved-share.reserved, pool.unreserved-share.unreserved
		require.GreaterOrEqual(c.t, pool.unreserved, int64(0), "the offers are too small for %s", l.Name)
		m.tasks[l.Task], m.taken[l.Task] = need, share
		c.waiting = append(c.waiting, Accepted{Tasks: []string{l.Task}})
		c.sendUpdate(m.clusterAgent, l.Task, MesosRunning)
	}
}

func (c *sharedCluster) allocate() {
	for _, m := range c.machines {
		for _, role := range c.order {
			if c.suppressed[role] || role != "" && !slices.Contains(c.subscribed, role) {
				continue
			}
			free, refusal := m.freeFor(role), m.refusals[role]
			isRefused := c.now < refusal.until && free.reserved <= refusal.reserved && free.unreserved <= refusal.unreserved
			if isRefused || free.reserved+free.unreserved == 0 {
				continue
			}
			c.offers++
			id := fmt.Sprint("o", c.offers)
			m.taken[id] = free
			c.waiting = append(c.waiting, Offers{[]placement.Offer{{ID: id, Agent: m.name, Host: m.name, Role: role,
				Attributes: m.attributes, HasReservation: free.reserved > 0,
				Free: placement.Amounts{CPUs: free.reserved + free.unreserved, Memory: plentyMemory / 2}}}})
		}
	}
}

func (m *sharedMachine) freeFor(role string) cpuShare {
	free := cpuShare{role: role, unreserved: m.reserved[""]}
	if role != "" {
		free.reserved = m.reserved[role]
	}
	for _, share := range m.taken {
		free.unreserved -= share.unreserved
		if share.role == role {
			free.reserved -= share.reserved
		}
	}
	return free
}

// run lets time pass, with an allocation each second.
func (c *sharedCluster) run(seconds int) {
	for range seconds {
		c.allocate()
		c.pass(1000)
	}
}

// serve deploys a service whose instances need some CPUs, with more fields, and lets it start.
func (c *sharedCluster) serve(job string, instances int, cpus float64, fields string) {
	c.deploy(fmt.Sprintf(`{"job":%q,"kind":"service","command":"./serve","instances":%d,`+
		`"resources":{"cpus":%g,"memory":"64MiB"}%s}`, job, instances, cpus, fields))
	c.run(15)
}

// hosts returns where the tasks of a job run, sorted.
func (c *sharedCluster) hosts(job string) string {
	var hosts []string
	for _, t := range c.core.taskByID {
		if t.rec.Job == job && t.live() && t.launched() {
			hosts = append(hosts, t.rec.Host)
		}
	}
	slices.Sort(hosts)
	return strings.Join(hosts, " ")
}

// whyPending returns the reason of a job's pending tasks.
func (c *sharedCluster) whyPending(job string) string {
	reasons := c.core.Observe().Pending[job]
	require.NotEmpty(c.t, reasons, "%s has no pending task", job)
	return reasons[0].Summary
}

// reply submits an operation, and returns its reply.
func (c *sharedCluster) reply(op Op) (reply Reply) {
	c.seen = func(r Ready) {
		if len(r.Replies) > 0 {
			reply = r.Replies[0]
		}
	}
	c.submit(op)
	c.seen = nil
	return reply
}
