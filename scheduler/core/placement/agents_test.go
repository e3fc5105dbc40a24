package placement

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestReactivatedAgentJoinsIfItsOfferPrecedesTheList(t *testing.T) {
	p, total := New(nil), Amounts{CPUs: 4000, Memory: 4_000_000}
	p.SyncAgents([]Agent{{ID: "a", Host: "a", Total: total, Barred: BarredDeactivated}})
	p.AddOffers([]Offer{{ID: "1", Agent: "a", Host: "a", Free: total}})

	active := []Agent{{ID: "a", Host: "a", Total: total, Active: true}}
	require.True(t, p.SyncAgents(active), "spread services have to be rebalanced")
	require.False(t, p.SyncAgents(active), "it joins only once")
}

// The order of agents breaks ties, so a simulation cannot be replayed if it varies.
func TestSyncAgents_ForgetsAgentsDeterministically(t *testing.T) {
	var list []Agent
	for i := range 100 {
		list = append(list, Agent{ID: strconv.Itoa(i), Host: strconv.Itoa(i), Active: true})
	}
	remaining := func() (ids []string) {
		p := New(nil)
		p.SyncAgents(list)
		p.SyncAgents(list[50:])
		for _, a := range p.all {
			ids = append(ids, a.id)
		}
		return ids
	}
	first := remaining()
	require.Len(t, first, 50)
	require.Equal(t, first, remaining())
}

// A new volume waits for an inactive agent that suits it best, but only if it knows of the agent.
func TestVacate_ForgetsAnAgentOnlyIfTheMasterHas(t *testing.T) {
	for isRemoved, want := range map[bool]int{false: 1, true: 0} {
		f := newFarm(t, 1)
		f.submit(f.class("web/devel/site", api.KindService, 1, 9999))
		f.run(1)
		f.ClearOffers()
		f.SyncAgents([]Agent{{ID: "a0", Host: "a0", Barred: BarredDeactivated}})
		if isRemoved {
			f.Remove("a0")
		}
		f.Vacate(f.running[0])
		require.Equal(t, want, f.Size())
	}
}
