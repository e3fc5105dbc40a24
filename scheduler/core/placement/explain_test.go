package placement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestExplain_NamesTheRoleOfAReservedAgent(t *testing.T) {
	f := newFarm(t, 0)
	f.SyncAgents([]Agent{{ID: "a0", Host: "edge", Active: true, OtherRole: "slave_public"}})
	summary := f.Explain(f.class("web/prod/proxy", api.KindBatch, 1, 4), "").Summary
	require.Contains(t, summary, "edge is reserved for the role slave_public")
	require.NotContains(t, summary, "view_roles")
}
