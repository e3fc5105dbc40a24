package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// Whoever has the URL of a chat's webhook can post there, so it is never shown.
func TestNotification_HidesItsURL(t *testing.T) { bubble.Run(t, testNotification_HidesItsURL) }
func testNotification_HidesItsURL(t *testing.T) {
	w := begin(t)
	request := api.WebhookRequest{
		Team:   "web",
		Types:  []string{"deploy.failed"},
		URL:    "https://hooks.slack.com/services/T0/B0/hunter2",
		Format: api.FormatSlack,
	}
	made, err := w.CreateWebhook(ctx, request, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, "https://hooks.slack.com/***", made.URL)
	require.Equal(t, api.FormatSlack, made.Format)
	require.Empty(t, made.Secret, "nobody verifies signatures")

	// Sending back what was shown changes nothing.
	changed, err := w.UpdateWebhook(ctx, made.ID, api.WebhookRequest{URL: made.URL, Types: made.Types},
		client.WriteOptions{})
	require.NoError(t, err)
	require.False(t, changed.Changed)
	require.Equal(t, request.URL, w.engine.View().Webhook(made.ID).Url)

	for _, path := range []string{"/v1/webhooks", "/v1/webhooks/" + made.ID, "/v1/audit", "/v1/history/events"} {
		require.NotContains(t, w.do("GET", path, "").body, "hunter2", path)
	}
	require.NotContains(t, w.do("GET", "/v1/webhooks?url=hunter2", "").body, made.ID, "one cannot guess it either")
	w.do("POST", "/v1/webhooks/"+made.ID+"/rotate-secret", "{}").problem(http.StatusConflict)
	p := w.do("PUT", "/v1/webhooks/"+made.ID, `{"url": "https://hooks.slack.com/x", "format": "teams"}`).
		problem(http.StatusUnprocessableEntity)
	require.Equal(t, "body.format", p.Errors[0].Location)
}
