package placement

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReactivatedAgentJoinsIfItsOfferPrecedesTheList(t *testing.T) {
	p, total := New(nil), Amounts{CPUs: 4000, Memory: 4_000_000}
	p.SyncAgents([]Agent{{ID: "a", Host: "a", Total: total, Barred: BarredDeactivated}})
	p.AddOffers([]Offer{{ID: "1", Agent: "a", Host: "a", Free: total}})

	active := []Agent{{ID: "a", Host: "a", Total: total, Active: true}}
	require.True(t, p.SyncAgents(active), "spread services have to be rebalanced")
	require.False(t, p.SyncAgents(active), "it joins only once")
}
