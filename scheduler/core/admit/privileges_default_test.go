package admit

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestPrivileges_DefaultCapabilitiesNeedNoPermission(t *testing.T) {
	t.Parallel()
	found := messages(allowedPrivileges, Policy{},
		api.Spec{Job: "a/b/c", Capabilities: []string{"cap_net_bind_service", "NET_RAW"}})
	require.Len(t, found, 1)
	require.Contains(t, found[0], "NET_RAW is not allowed")
}
