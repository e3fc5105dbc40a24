package admit

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestNeedsProcessSettings(t *testing.T) {
	t.Parallel()
	needs := func(fields string) bool {
		spec, err := api.ParseSpec([]byte("{" + fields + "}"))
		require.NoError(t, err)
		return NeedsProcessSettings(new(spec.WithDefaults()))
	}
	for _, fields := range []string{
		`"entrypoint":["a"]`, `"workdir":"."`, `"init":true`, `"hostname":"a"`, `"dns":{"search":["a"]}`,
		`"drop_capabilities":["ALL"]`, `"files":{"a":{"owner":"a"}}`, `"secrets":{"a":{"owner":"a"}}`,
		`"volumes":[{"same_as":"/a"}]`, `"health":{"image":true}`, `"env":{"PORT":"1"}`,
		`"sidecars":[{"entrypoint":["a"]}]`, `"sidecars":[{"health":{"command":{"args":["a"]}}}]`,
		`"after":[{"entrypoint":["a"]}]`, `"env_templates":{"A":"$(PERIGEE_SECRETS)"}`,
	} {
		require.True(t, needs(fields), fields)
	}
	require.False(t, needs(`"args":["a"],"health":{"command":{"command":"a"}},"env_templates":{"A":"$(PORT)"}`))
}

func TestPrivileges_DefaultCapabilitiesNeedNoPermission(t *testing.T) {
	t.Parallel()
	found := messages(allowedPrivileges, Policy{},
		api.Spec{Job: "a/b/c", Capabilities: []string{"cap_net_bind_service", "NET_RAW"}})
	require.Len(t, found, 1)
	require.Contains(t, found[0], "NET_RAW is not allowed")
}
