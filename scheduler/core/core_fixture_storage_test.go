package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const gibi = 1024_000

// storageCluster is a cluster with reservations. Each agent has 100 GiB of root disk, and mount disks of 200 and 400.
type storageCluster struct {
	*cluster
	static   placement.Amounts // what an operator has reserved on each agent
	hosts    map[*clusterAgent]string
	reserved map[*clusterAgent][]placement.LabeledReservation
	inUse    map[string]Launch // by volume
	drops    func(VolumeOperation) bool
	sent     []VolumeOperationKind
	verdict  MesosState // of verifications; MesosFinished by default

	maintenance map[*clusterAgent]placement.Window
}

var mountDisks = []placement.Mount{{Root: "/mnt/large", Size: 400 * gibi}, {Root: "/mnt/small", Size: 200 * gibi}}

func newStorageCluster(t testing.TB, racks int) *storageCluster {
	c := &storageCluster{cluster: newCluster(t, racks), hosts: map[*clusterAgent]string{}, inUse: map[string]Launch{},
		reserved: map[*clusterAgent][]placement.LabeledReservation{}, maintenance: map[*clusterAgent]placement.Window{}}
	for _, a := range c.agents {
		c.hosts[a] = a.name
	}
	c.intercept = c.handle
	c.run(1)
	return c
}

// run lets seconds pass, with a list of agents in each.
func (c *storageCluster) run(seconds int) {
	for range seconds {
		for _, v := range c.volumes() {
			l := c.inUse[v.Id]
			if t := c.core.taskByID[l.Task]; t != nil && t.live() && l.Volumes[0].OneOff == api.OneOffVerify &&
				c.verdict != MesosRunning {
				c.end(c.agent(v.Agent), l.Task, cmp.Or(c.verdict, MesosFinished))
			}
		}
		var list Agents
		for _, a := range c.agents {
			if a.up {
				list.Agents = append(list.Agents, c.describe(a))
			}
		}
		c.play(ListingAgents{}, list)
		c.pass(1000)
	}
}

func (c *storageCluster) describe(a *clusterAgent) placement.Agent {
	s := &placement.Storage{Reserved: slices.Clone(c.reserved[a]), Mounts: slices.Clone(mountDisks),
		Unreservable: c.static}
	for _, r := range s.Reserved {
		s.Mounts = slices.DeleteFunc(s.Mounts, func(m placement.Mount) bool { return m.Root == r.Mount })
	}
	return placement.Agent{ID: a.name, Host: c.hosts[a], Active: true, Storage: s, Maintenance: c.maintenance[a],
		TotalPorts: []placement.PortRange{{First: 31000, Last: 31999}},
		Total:      placement.Amounts{CPUs: a.cpus, Memory: 1e9, Disk: 100 * gibi},
		Attributes: placement.Attributes{{Name: "rack", Value: a.rack}}}
}

// reoffer replaces the offer of an agent.
func (c *storageCluster) reoffer(a *clusterAgent) {
	c.waiting = append(c.waiting, Rescinded{a.offer})
	if !a.up {
		return
	}
	d := c.describe(a)
	free := d.Total.Minus(placement.Amounts{CPUs: a.used})
	d.Storage.Unreservable = c.static.Above(d.Total.Minus(free)) // tasks take it first
	for i := range d.Storage.Reserved {
		r := &d.Storage.Reserved[i]
		if free = free.Minus(r.Spare); r.Mount == "" {
			free.Disk -= r.Size
		}
		if l := c.inUse[r.Label.ID]; a.tasks[l.Task] > 0 {
			left := r.Spare.Above(l.Needs.Plus(c.core.cfg.Overhead))
			free.CPUs += r.Spare.CPUs - left.CPUs
			r.Reservation = placement.Reservation{Spare: left}
		}
	}
	c.offers++
	a.offer = fmt.Sprint("o", c.offers)
	c.waiting = append(c.waiting, Offers{[]placement.Offer{
		{ID: a.offer, Agent: d.ID, Host: d.Host, Attributes: d.Attributes, Free: free, Storage: d.Storage,
			Ports: c.unusedPorts(a), Maintenance: d.Maintenance}}})
}

func (c *storageCluster) unusedPorts(a *clusterAgent) (ranges []placement.PortRange) {
	used := []uint32{32000}
	for id := range a.tasks {
		if t := c.core.taskByID[id]; t != nil {
			used = append(used, t.rec.Ports...)
		}
	}
	first := uint32(31000)
	for _, port := range slices.Sorted(slices.Values(used)) {
		if port > first {
			ranges = append(ranges, placement.PortRange{First: first, Last: port - 1})
		}
		first = port + 1
	}
	return ranges
}

func (c *storageCluster) handle(call Call) {
	switch call := call.(type) {
	case Revive:
		for _, a := range c.agents {
			c.reoffer(a)
		}
	case Accept:
		a := c.agent(call.Agent)
		for _, op := range call.Operations {
			require.Contains(c.t, c.records, record.VolumeKey(op.Label.Job, op.Label.ID), "the intent comes first")
			c.sent = append(c.sent, op.Kind)
			if c.drops == nil || !c.drops(op) {
				c.apply(a, op)
			}
		}
		for _, l := range call.Launches {
			for _, v := range l.Volumes {
				require.Zero(c.t, a.tasks[c.inUse[v.ID].Task], "two writers")
				c.inUse[v.ID] = l
			}
		}
		c.needsRevive, c.waiting = true, append(c.waiting, Accepted{Volumes: call.Response("").Volumes})
		c.react(call)
	case Kill:
		if slices.ContainsFunc(c.agents, func(a *clusterAgent) bool { return a.name == call.Agent && a.up }) {
			c.react(call)
		}
	default:
		c.react(call)
	}
}

// apply performs an operation, unless it lacks its resources.
func (c *storageCluster) apply(a *clusterAgent, op VolumeOperation) {
	r := placement.LabeledReservation{Label: op.Label}
	others := slices.DeleteFunc(slices.Clone(c.reserved[a]), func(old placement.LabeledReservation) bool {
		if old.Label == op.Label {
			r = old
		}
		return old.Label == op.Label
	})
	switch {
	case op.Kind == Reserve:
		r.Spare, r.Mount = r.Spare.Plus(op.Amounts), cmp.Or(op.Mount, r.Mount)
	case op.Kind == Destroy && r.Mount == "":
		r.Spare.Disk, r.Size = r.Spare.Disk+r.Size, 0
	case op.Kind == Destroy:
		r.Size = 0
	case op.Amounts.Above(r.Spare) != placement.Amounts{}, op.Mount != "" && (op.Mount != r.Mount || r.Size > 0):
		return
	case op.Kind == Unreserve:
		r.Spare, r.Mount = r.Spare.Minus(op.Amounts), strings.TrimPrefix(r.Mount, op.Mount)
	case op.Mount != "":
		r.Size = mountDisks[slices.IndexFunc(mountDisks, func(m placement.Mount) bool { return m.Root == op.Mount })].Size
	default:
		r.Spare, r.Size = r.Spare.Minus(op.Amounts), r.Size+op.Amounts.Disk
	}
	c.reserved[a] = others
	if r.Reservation != (placement.Reservation{}) {
		c.reserved[a] = append(others, r)
	}
}

// volumes returns the records by age.
func (c *storageCluster) volumes() (all []*record.Volume) {
	for _, key := range sortedKeys(c.records) {
		if v, ok := c.records[key].(*record.Volume); ok {
			all = append(all, v)
		}
	}
	return all
}

// requireVolumes compares the records with Mesos, and with lines such as "0 data ready 10GiB 1.01 CPUs in use".
func (c *storageCluster) requireVolumes(want ...string) {
	c.t.Helper()
	var got []string
	recorded, actual := map[string]placement.Reservation{}, map[string]placement.Reservation{}
	for _, v := range c.volumes() {
		line := fmt.Sprintf("%d %s %s %s%s %s", v.Instance, v.Name, v.Status(), placement.BytesOf(v.Size), v.Mount,
			placement.Amounts{CPUs: v.Cpus, Disk: v.Disk})
		if t := c.core.taskByID[v.Task]; t != nil && t.live() {
			line += " in use"
		}
		if got = append(got, strings.Join(strings.Fields(line), " ")); v.State == volumeReady {
			recorded[v.Agent+" "+v.Id] = placement.Reservation{
				Size: v.Size, Mount: v.Mount, Spare: placement.ReservedWith(v)}
		}
	}
	for a, all := range c.reserved {
		for _, r := range all {
			actual[a.name+" "+r.Label.ID] = r.Reservation
		}
	}
	require.Equal(c.t, want, got)
	require.Equal(c.t, actual, recorded)
}

// try submits an operation, lets Mesos catch up, and returns the error's text.
func (c *storageCluster) try(op Op) (problem string) {
	c.seen = func(r Ready) {
		for _, reply := range r.Replies {
			if reply.Err != nil {
				problem = fmt.Sprint(reply.Err.Detail, reply.Err.Fields)
			}
		}
	}
	c.submit(op)
	c.seen = nil
	c.run(20)
	return problem
}

func (c *storageCluster) must(op Op) {
	c.t.Helper()
	require.Empty(c.t, c.try(op))
}

func (c *storageCluster) failOver() {
	c.load()
	c.waiting = nil
	c.play(Elected{Scheduler: "s2", Incarnation: "efgh"}, Connecting{},
		Subscribed{FrameworkID: "f1"})
}
