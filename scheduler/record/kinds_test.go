package record

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKindOf(t *testing.T) {
	t.Parallel()
	for _, kind := range Kinds() {
		require.Equal(t, kind, KindOf(kind))
		require.NotNil(t, New(kind), kind)
	}
	for key, want := range map[string]string{
		JobKey("shop/prod/web"): PrefixJob,
		WebhookCursorKey("w"):   PrefixWebhookCursor,
		KeyCluster:              KeyCluster,
		KeyCluster + "/a":       "",
		"job":                   "",
		"future/a":              "",
	} {
		require.Equal(t, want, KindOf(key), key)
	}
	require.Nil(t, New("future/a"))
}
