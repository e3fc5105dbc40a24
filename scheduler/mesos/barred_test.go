package mesos

import (
	"testing"
	"testing/synctest"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/maintenance"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func domain(region string) *mesos.DomainInfo {
	d := &mesos.DomainInfo_FaultDomain{}
	d.Region.Name, d.Zone.Name = region, "z"
	return &mesos.DomainInfo{FaultDomain: d}
}

// TestBarred checks that agents that are not offered, or that should not be used, are recognized both in
// the list and in offers.
func TestBarred(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		m := c.start(t, "m1:5050")
		m.greet = func(*scheduler.Call) []byte {
			return append(
				record(&scheduler.Event{Type: scheduler.Event_SUBSCRIBED, Subscribed: &scheduler.Event_Subscribed{
					FrameworkID: &mesos.FrameworkID{Value: "f"},
					MasterInfo:  &mesos.MasterInfo{ID: "m", Port: new(uint32(5050)), Domain: domain("home")}}}),
				record(heartbeat)...)
		}
		window := func(after, lasts time.Duration) mesos.Unavailability {
			return mesos.Unavailability{Start: mesos.TimeInfo{Nanoseconds: time.Now().Add(after).UnixNano()},
				Duration: &mesos.DurationInfo{Nanoseconds: int64(lasts)}}
		}
		agent := func(id, region string, gpus float64) master.Response_GetAgents_Agent {
			return master.Response_GetAgents_Agent{AgentInfo: mesos.AgentInfo{
				ID: &mesos.AgentID{Value: id}, Hostname: id, Domain: domain(region),
			},
				Active: true, PID: new("slave(1)@10.0.0.1:5051"),
				TotalResources: []mesos.Resource{
					{Name: "gpus", Type: new(mesos.SCALAR), Scalar: &mesos.Value_Scalar{Value: gpus}},
				}}
		}
		m.agents = []master.Response_GetAgents_Agent{agent("near", "home", 0), agent("far", "away", 0),
			agent("gpus", "home", 2),
			agent("soon", "home", 0), agent("later", "home", 0), agent("over", "home", 0)}
		for id, w := range map[string]mesos.Unavailability{"Soon": window(30*time.Minute, time.Hour),
			"later": window(3*time.Hour, time.Hour), "over": window(-2*time.Hour, time.Hour)} {
			m.schedule.Windows = append(m.schedule.Windows, maintenance.Window{
				MachineIDs: []mesos.MachineID{{Hostname: new(id), IP: new("10.0.0.1")}}, Unavailability: w})
		}
		b := c.run(t, testOptions(), &harness{})
		synctest.Wait()
		b.mu.Lock()
		listed := only[core.Agents](b.events)[0]
		b.mu.Unlock()
		barred := map[string]placement.Barred{}
		for _, a := range listed.Agents {
			barred[a.ID] = a.Barred
		}
		require.Equal(t, map[string]placement.Barred{"near": placement.BarredNot, "far": placement.BarredRegion,
			"gpus": placement.BarredGPUs,
			"soon": placement.BarredMaintenance, "later": placement.BarredNot, "over": placement.BarredNot}, barred)

		b.got()
		far, leaving := offerEvent("o1", "far"), offerEvent("o2", "soon")
		far.Offers.Offers[0].Domain = domain("away")
		soon := window(time.Minute, time.Hour)
		leaving.Offers.Offers[0].Unavailability = &soon
		m.send(far, leaving, offerEvent("o3", "near"))
		synctest.Wait()
		offered := map[string]placement.Barred{}
		for _, e := range b.got() {
			for _, offer := range e.(core.Offers).Offers {
				offered[offer.Agent] = offer.Barred
			}
		}
		require.Equal(t, map[string]placement.Barred{"far": placement.BarredRegion, "soon": placement.BarredMaintenance,
			"near": placement.BarredNot}, offered)
	})
}

// Without demand, Mesos offers no agents, so only the list shows that an agent is back.
func TestAgents_ReturnIsDetectedPromptly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		m := c.start(t, "m1:5050")
		a := master.Response_GetAgents_Agent{AgentInfo: mesos.AgentInfo{ID: &mesos.AgentID{Value: "a"}}, Active: true}
		m.agents = []master.Response_GetAgents_Agent{a}
		o := testOptions()
		o.MaxSilence = 1000 // this master sends no heartbeats
		b := c.run(t, o, &harness{})
		synctest.Wait()
		b.got()
		set := func(agents ...master.Response_GetAgents_Agent) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.agents = agents
		}
		set()
		m.send(&scheduler.Event{
			Type: scheduler.Event_FAILURE, Failure: &scheduler.Event_Failure{AgentID: &mesos.AgentID{Value: "a"}},
		})
		time.Sleep(time.Minute)
		set(a)
		b.mu.Lock()
		b.events = nil
		b.mu.Unlock()
		time.Sleep(2 * time.Second)
		synctest.Wait()
		b.mu.Lock()
		lists := only[core.Agents](b.events)
		b.mu.Unlock()
		require.NotEmpty(t, lists)
		require.Len(t, lists[len(lists)-1].Agents, 1)
	})
}

func TestQuotas(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		response string
		want     []placement.Quota
	}{
		"from Mesos 1.9 on": {`{"roles":[{"name":"other","quota":{"limit":{"cpus":1},"consumed":{}}},
			{"name":"perigee","quota":{"guarantee":{},"limit":{"cpus":10.5,"mem":2048.0},"consumed":{"cpus":10.25},"role":"perigee"},"resources":{"cpus":11.0}}]}`,
			[]placement.Quota{
				{Role: "perigee", Resource: "cpus", Limit: 10_500, Used: 10_250},
				{Role: "perigee", Resource: "mem", Limit: 2_048_000},
			}},
		"before": {
			`{"roles":[{"name":"perigee","quota":{"guarantee":{"cpus":4,"disk":0,"ports":"[]"},"role":"perigee"},"resources":{"cpus":1.5,"ports":"[1-2]"}}]}`,
			[]placement.Quota{
				{Role: "perigee", Resource: "cpus", Limit: 4000, Used: 1500}, {Role: "perigee", Resource: "disk"},
			}},
		"no quota": {`{"roles":[{"name":"perigee","resources":{"cpus":1.5}}]}`, nil},
		"no role":  {`{"roles":[]}`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var cl cluster
				m := cl.start(t, "m1:5050")
				m.roles = c.response
				b := cl.run(t, testOptions(), &harness{})
				synctest.Wait()
				b.mu.Lock()
				defer b.mu.Unlock()
				require.Equal(t, c.want, only[core.Agents](b.events)[0].Quotas)
			})
		})
	}
}

func TestAgents_AreListedOnRequest(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		lists := func() int {
			time.Sleep(2 * time.Second)
			synctest.Wait()
			b.mu.Lock()
			defer b.mu.Unlock()
			return len(only[core.Agents](b.events))
		}
		before := lists()
		b.Perform([]core.Call{core.ListAgents{}, core.Revive{}})
		require.Equal(t, before+1, lists())
		require.Equal(t, []string{"REVIVE"}, summaries(m.received()))
	})
}

func TestAgents_FirstListWaitsUnlessRequested(t *testing.T) {
	t.Parallel()
	for _, isRequested := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var c cluster
			m := c.start(t, "m1:5050")
			b := c.run(t, testOptions(), &harness{manual: true})
			listsAfter := func(d time.Duration) int {
				time.Sleep(d)
				synctest.Wait()
				m.mu.Lock()
				defer m.mu.Unlock()
				return m.listed
			}
			synctest.Wait()
			b.Perform([]core.Call{core.Subscribe{FrameworkID: "f", ListAfter: 2000}})
			synctest.Wait()
			m.send(offerEvent("o1", "a1"))
			require.Zero(t, listsAfter(1900*time.Millisecond))
			require.Len(t, only[core.Offers](b.got()), 1)
			if isRequested {
				b.Perform([]core.Call{core.ListAgents{}})
				require.Equal(t, 1, listsAfter(0))
			}
			require.Equal(t, 1, listsAfter(100*time.Millisecond))
		})
	}
}
