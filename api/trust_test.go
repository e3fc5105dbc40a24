package api_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestTrust_NeedsTheTasksKey(t *testing.T) {
	trust := api.Trust{CA: "our CA", AgentCA: "of agents"}
	got, ok := api.VerifyTrust(trust.Sign("key"), "key")
	require.True(t, ok)
	require.Equal(t, trust, got)
	for name, data := range map[string][]byte{
		"another key":      trust.Sign("other"),
		"another CA":       bytes.Replace(trust.Sign("key"), []byte("our CA"), []byte("its CA"), 1),
		"another agent CA": bytes.Replace(trust.Sign("key"), []byte("of agents"), []byte("of others"), 1),
		"another message":  api.HealthSkip{}.Sign("key"),
	} {
		_, ok := api.VerifyTrust(data, "key")
		require.False(t, ok, name)
	}
	_, ok = api.VerifyTrust(trust.Sign(""), "")
	require.False(t, ok, "a task without a key")
}
