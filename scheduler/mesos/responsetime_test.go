package mesos

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// holdResponses makes the master respond to one call for each value in the channel.
func (m *fakeMaster) holdResponses() chan<- struct{} {
	responses := make(chan struct{})
	m.mu.Lock()
	defer m.mu.Unlock()
	m.respond = func(*scheduler.Call) (int, string) { <-responses; return 202, "" }
	return responses
}

// beatFor lets time pass while the master sends heartbeats.
func (m *fakeMaster) beatFor(d time.Duration) {
	for ; d > 0; d -= defaultHeartbeat {
		m.send(heartbeat)
		time.Sleep(min(d, defaultHeartbeat))
	}
	synctest.Wait()
}

func TestSlowMaster_KeepsTheSubscriptionWhileItMakesProgress(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		responses := m.holdResponses()
		defer close(responses)
		b.Perform([]core.Call{core.Kill{Task: "1", Agent: "a"}, core.Kill{Task: "2", Agent: "a"}})
		m.beatFor(4 * time.Minute)
		responses <- struct{}{}
		m.beatFor(5*time.Minute - time.Millisecond)
		require.Empty(t, b.got())
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, []core.Input{core.Disconnected{Reason: "the master did not respond to a call within 5m0s"}},
			b.got())
	})
}

func TestSlowMaster_IsDeadWithoutHeartbeats(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		defer close(m.holdResponses())
		b.Perform([]core.Call{core.Kill{Task: "1", Agent: "a"}})
		time.Sleep(38 * time.Second)
		require.Equal(t, []core.Disconnected{{Reason: "the master was silent for too long: no heartbeat, no event"}},
			only[core.Disconnected](b.got()))
	})
}

func TestSlowMaster_IsReportedBeforeItResponds(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		responses := m.holdResponses()
		b.Perform([]core.Call{core.Kill{Task: "1", Agent: "a"}})
		time.Sleep(2500 * time.Millisecond)
		close(responses)
		m.beatFor(time.Minute)
		b.mu.Lock()
		defer b.mu.Unlock()
		require.Equal(t, []core.Responded{{Took: 1000}, {Took: 2000}, {Load: core.CallLoad{Kills: 1}, Took: 2500}},
			only[core.Responded](b.events))
	})
}

func TestSlowMaster_GetsOneAcknowledgementForResentUpdates(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		responses := m.holdResponses()
		ack := core.Acknowledge{Task: "t", Agent: "a", UUID: []byte("1")}
		b.Perform([]core.Call{ack, ack, core.Acknowledge{Task: "t", Agent: "a", UUID: []byte("2")}})
		close(responses)
		synctest.Wait()
		require.Len(t, m.received(), 2)
		b.Perform([]core.Call{ack})
		synctest.Wait()
		require.Len(t, m.received(), 3, "the first one may not have reached the agent")
	})
}

func TestSlowMaster_IsFoundAndListsItsAgents(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		m := c.start(t, "m1:5050")
		m.delay = 15 * time.Second
		b := c.run(t, testOptions(), &harness{})
		time.Sleep(41 * time.Second) // a timeout, the search, SUBSCRIBE
		require.True(t, b.Stats().Subscribed)
		m.beatFor(4 * time.Minute)
		b.mu.Lock()
		defer b.mu.Unlock()
		require.Len(t, only[core.ListingAgents](b.events), 1)
		require.Len(t, only[core.Agents](b.events), 1)
		require.Empty(t, only[core.Disconnected](b.events))
	})
}
