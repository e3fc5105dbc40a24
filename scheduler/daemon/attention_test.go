package daemon_test

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestAttention_ReachesAChat(t *testing.T) { bubble.Run(t, testAttention_ReachesAChat) }
func testAttention_ReachesAChat(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start()
	messages := make(chan string, 10)
	chat := bubble.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m struct{ Text string }
		if json.NewDecoder(r.Body).Decode(&m) == nil {
			messages <- m.Text
		}
	}))
	t.Cleanup(chat.Close)
	const job = "/v1/jobs/web/prod/shop"
	require.Equal(t, http.StatusCreated, p.send(t, "POST", "/v1/webhooks",
		`{"team":"*","format":"slack","types":["attention.*"],"url":"`+chat.URL+`"}`))
	require.Equal(t, http.StatusCreated, p.send(t, "PUT", job,
		`{"kind":"service","command":"./serve","resources":{"cpus":1000,"memory":"64MiB"},"update":{"deadline":"30s"}}`))
	bubble.Advance(2 * time.Minute)
	require.Len(t, messages, 1)
	require.Regexp(t, "^web/prod/shop: (No agent|All agents) .*CPUs.\nDeploy 1 failed, ", <-messages)
	p.send(t, "DELETE", job, "")
	bubble.Advance(5 * time.Minute)
	require.Len(t, messages, 1)
	require.Contains(t, <-messages, "web/prod/shop: resolved: deploy failed")
}
