package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestNotificationRemove_RejectsPlainWebhooks(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{
		"GET /v1/webhooks/plain": api.Webhook{}, "GET /v1/webhooks/chat": api.Webhook{Format: "slack"},
		"DELETE /v1/webhooks/chat": api.Changed{Changed: true},
	})
	code, _, errs := r.run("notification", "remove", "plain", "--yes")
	require.Equal(t, exit.NotFound, code)
	require.Contains(t, errs, "not a notification")
	require.Empty(t, r.lastWrite())

	code, _, errs = r.run("notification", "remove", "chat", "--yes")
	require.Zero(t, code, errs)
	require.Equal(t, "DELETE /v1/webhooks/chat", r.lastWrite())
}
