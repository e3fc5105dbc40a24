package mesos

import (
	"testing"
	"testing/synctest"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
)

func TestMasterFlags_DisconnectedDeadline(t *testing.T) {
	flag := func(name, value string) mesos.Flag { return mesos.Flag{Name: name, Value: &value} }
	limit := flag("agent_removal_rate_limit", "1/20mins")
	for want, flags := range map[time.Duration][]mesos.Flag{
		11 * time.Minute: nil,
		33 * time.Minute: {flag("agent_reregister_timeout", "30mins")},
		90 * time.Second: {limit},
		8 * time.Second:  {limit, flag("agent_ping_timeout", "2secs"), flag("max_agent_ping_timeouts", "3")},
	} {
		require.Equal(t, want, parseMasterFlags(flags).disconnectedDeadline())
	}
}

func TestAgents_ThatStayDisconnected_AreGivenUp(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, m *fakeMaster, b *harness) {
		agent := func(id string, isDeactivated bool) master.Response_GetAgents_Agent {
			return master.Response_GetAgents_Agent{
				AgentInfo: mesos.AgentInfo{ID: &mesos.AgentID{Value: id}}, Deactivated: &isDeactivated,
			}
		}
		// pass returns the events of a period, at whose end the master reports a task on "dead" as running.
		pass := func(period time.Duration) []core.Input {
			for range period / (10 * time.Second) {
				time.Sleep(10 * time.Second)
				m.send(heartbeat)
			}
			m.send(&scheduler.Event{Type: scheduler.Event_UPDATE, Update: &scheduler.Event_Update{Status: mesos.TaskStatus{
				TaskID: mesos.TaskID{Value: "t"}, AgentID: &mesos.AgentID{Value: "dead"},
				State: mesos.TASK_RUNNING.Enum(), Source: mesos.SOURCE_MASTER.Enum(),
			}}})
			synctest.Wait()
			b.mu.Lock()
			defer b.mu.Unlock()
			events := b.events
			b.events = nil
			return events
		}
		expect := func(events []core.Input, state core.MesosState, listed int, removed ...core.AgentRemoved) {
			t.Helper()
			require.Equal(t, state, only[core.Update](events)[0].State)
			lists := only[core.Agents](events)
			require.Len(t, lists[len(lists)-1].Agents, listed)
			require.ElementsMatch(t, removed, only[core.AgentRemoved](events))
		}
		m.mu.Lock()
		m.agents = []master.Response_GetAgents_Agent{agent("dead", false), agent("deactivated", true)}
		m.mu.Unlock()
		expect(pass(10*time.Minute), core.MesosRunning, 2)
		expect(pass(3*time.Minute), core.MesosUnreachable, 1, core.AgentRemoved{Agent: "dead"})
		m.mu.Lock()
		m.agents[0].Active = true
		m.mu.Unlock()
		expect(pass(time.Minute), core.MesosRunning, 2)
	})
}
