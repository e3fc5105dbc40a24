package mesos

import (
	"math"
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

func unavailability(start int64, duration *int64) *mesos.Unavailability {
	u := &mesos.Unavailability{Start: mesos.TimeInfo{Nanoseconds: start}}
	if duration != nil {
		u.Duration = &mesos.DurationInfo{Nanoseconds: *duration}
	}
	return u
}

func TestWindow(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	for name, c := range map[string]struct {
		unavailability *mesos.Unavailability
		want           placement.Window
	}{
		"none": {nil, placement.Window{}},
		"an hour": {unavailability(7*second, new(3600*second)),
			placement.Window{From: 7000, Until: 3_607_000}},
		"for good":          {unavailability(7*second, nil), placement.Window{From: 7000}},
		"at once":           {unavailability(0, nil), placement.Window{From: 1}},
		"over as it begins": {unavailability(0, new(int64(0))), placement.Window{From: 1, Until: 1}},
		"longer than time":  {unavailability(7*second, new(int64(math.MaxInt64))), placement.Window{From: 7000}},
	} {
		require.Equal(t, c.want, windowOf(c.unavailability), name)
	}
}

func inverse(id, agent string, u *mesos.Unavailability) *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_INVERSE_OFFERS, InverseOffers: &scheduler.Event_InverseOffers{
		InverseOffers: []mesos.InverseOffer{
			{OfferID: mesos.OfferID{Value: id}, AgentID: &mesos.AgentID{Value: agent}, Unavailability: *u},
		}}}
}

func rescindInverse(id string) *scheduler.Event {
	return &scheduler.Event{Type: scheduler.Event_RESCIND_INVERSE_OFFER,
		RescindInverseOffer: &scheduler.Event_RescindInverseOffer{InverseOfferID: mesos.OfferID{Value: id}}}
}

// listed returns the agents in the only list of the next two seconds.
func (b *harness) listed(t *testing.T) []placement.Agent {
	t.Helper()
	synctest.Wait()
	time.Sleep(2 * time.Second)
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	lists := only[core.Agents](b.events)
	b.events = nil
	require.Len(t, lists, 1)
	return lists[0].Agents
}

// The schedule, offers and inverse offers announce the same maintenance.
func TestMaintenance(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		start := time.Now().Add(time.Hour)
		planned := unavailability(start.UnixNano(), new(int64(time.Hour)))
		want := placement.Window{From: start.UnixMilli(), Until: start.Add(time.Hour).UnixMilli()}
		m.mu.Lock()
		m.agents = []master.Response_GetAgents_Agent{
			{
				AgentInfo: mesos.AgentInfo{ID: &mesos.AgentID{Value: "a"}, Hostname: "A.example"},
				Active:    true,
				PID:       new("slave(1)@10.0.0.1:5051"),
			},
			{
				AgentInfo: mesos.AgentInfo{ID: &mesos.AgentID{Value: "b"}, Hostname: "b.example"},
				Active:    true,
				PID:       new("slave(1)@10.0.0.2:5051"),
			}}
		m.schedule.Windows = []maintenance.Window{{Unavailability: *planned,
			MachineIDs: []mesos.MachineID{
				{Hostname: new("a.example"), IP: new("10.0.0.1")}, {Hostname: new("b.example")},
			}}}
		m.mu.Unlock()

		offer := offerEvent("o1", "a")
		offer.Offers.Offers[0].Unavailability = planned
		m.send(offer, inverse("i1", "a", planned))
		synctest.Wait()
		events := b.got()
		require.Equal(t, want, only[core.Offers](events)[0].Offers[0].Maintenance)
		require.Equal(t, []core.InverseOffers{{Offers: []core.InverseOffer{{ID: "i1", Agent: "a", Maintenance: want}}}},
			only[core.InverseOffers](events))
		agents := b.listed(t)
		require.Equal(t, want, agents[0].Maintenance)
		require.Zero(t, agents[1].Maintenance, "Mesos wants both the host name and the address")

		m.mu.Lock()
		m.rejectSchedule = true
		m.mu.Unlock()
		m.send(rescindInverse("i1"))
		require.Equal(t, want, b.listed(t)[0].Maintenance, "a schedule that cannot be read now still holds")
		m.mu.Lock()
		m.rejectSchedule, m.schedule.Windows = false, nil
		m.mu.Unlock()
		m.send(rescindInverse("i1"))
		synctest.Wait()
		b.mu.Lock()
		require.Equal(t, []core.InverseRescinded{{Offer: "i1"}}, only[core.InverseRescinded](b.events))
		b.mu.Unlock()
		require.Zero(t, b.listed(t)[0].Maintenance, "known soon, though no offer says so")
	})
}

// Agents that do not return to a new master are overdue once it has given up all that may still return.
func TestAgents_Overdue(t *testing.T) {
	t.Parallel()
	for timeout, within := range map[string]time.Duration{"": 10 * time.Minute, "30mins": 30 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var c cluster
			m := c.start(t, "m1:5050")
			m.recovered, m.reregisterTimeout = []mesos.AgentInfo{{ID: &mesos.AgentID{Value: "a"}}}, timeout
			b := c.run(t, testOptions(), &harness{})
			began := time.Now()
			var last core.Agents
			for len(last.Overdue) == 0 && time.Since(began) < time.Hour {
				time.Sleep(10 * time.Second)
				m.send(heartbeat)
				synctest.Wait()
				b.mu.Lock()
				lists := only[core.Agents](b.events)
				b.events = nil
				b.mu.Unlock()
				if len(lists) > 0 {
					last = lists[len(lists)-1]
					require.Equal(t, []string{"a"}, append(last.Recovered, last.Overdue...))
				}
			}
			took := time.Since(began)
			require.Greater(t, took, within, "the master may still give the agent up")
			require.Less(t, took, within+within/10+time.Minute)
		})
	}
}

// Mesos shows an empty schedule to frameworks that may not read it. They still know the maintenance of
// the agents that they use.
func TestMaintenance_HiddenSchedule(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		m.mu.Lock()
		m.agents = []master.Response_GetAgents_Agent{
			{AgentInfo: mesos.AgentInfo{ID: &mesos.AgentID{Value: "a"}}, Active: true},
		}
		m.mu.Unlock()
		planned := unavailability(time.Now().Add(time.Minute).UnixNano(), nil)
		want := windowOf(planned)
		m.send(inverse("i1", "a", planned))
		agent := b.listed(t)[0]
		require.Equal(t, want, agent.Maintenance)
		require.Equal(t, placement.BarredMaintenance, agent.Barred)
		m.send(inverse("i2", "a", planned)) // Mesos repeats the inverse offer
		synctest.Wait()
		m.send(rescindInverse("i2"))
		require.Zero(t, b.listed(t)[0].Maintenance, "it was called off")

		leaving := offerEvent("o1", "a")
		leaving.Offers.Offers[0].Unavailability = planned
		m.send(leaving)
		require.Equal(t, want, b.listed(t)[0].Maintenance)
		m.send(offerEvent("o2", "a"))
		require.Zero(t, b.listed(t)[0].Maintenance)
	})
}

// An agent that returns in time is not overdue, even if an earlier list without it arrives after the deadline.
func TestAgents_LateListHasNoOverdueAgents(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		m.mu.Lock()
		m.recovered, m.reregisterTimeout = []mesos.AgentInfo{{ID: &mesos.AgentID{Value: "a"}}}, "2mins"
		m.listingDelay = 3 * time.Minute
		m.mu.Unlock()
		for began := time.Now(); time.Since(began) < time.Hour; {
			time.Sleep(10 * time.Second)
			m.send(heartbeat)
			synctest.Wait()
			b.mu.Lock()
			lists := only[core.Agents](b.events)
			b.mu.Unlock()
			for _, list := range lists {
				require.Empty(t, list.Overdue)
				if len(list.Recovered) > 0 {
					return
				}
			}
		}
		t.Fatal("the agent was never listed")
	})
}
