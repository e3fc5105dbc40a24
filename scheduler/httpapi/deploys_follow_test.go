package httpapi_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// A deploy's stream reports each change until the end. For a finished deploy, it ends immediately.
func TestDeploy_IsFollowedToItsEnd(t *testing.T) { bubble.Run(t, testDeploy_IsFollowedToItsEnd) }
func testDeploy_IsFollowedToItsEnd(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	w.deploy(shop,
		site(`"command": "./new", "update": {"strategy": "canary", "steps": [{"instances": 1, "manual": true}]}`))
	var seen []string
	promoted := false
	for d, err := range w.FollowDeploy(ctx, shop, 0) {
		require.NoError(t, err)
		require.EqualValues(t, 2, d.Number)
		require.Nil(t, d.Spec)
		text, err := json.Marshal(d)
		require.NoError(t, err)
		require.NotContains(t, seen, string(text), "each is reported once")
		seen = append(seen, string(text))
		if d.Rollout != nil && d.Rollout.Phase == api.PhasePromotion && !promoted {
			promoted = true
			_, err := w.PromoteDeploy(ctx, shop, 2, true, client.WriteOptions{})
			require.NoError(t, err)
		}
		if d.State.Over() {
			require.Equal(t, api.DeploySucceeded, d.State)
		}
	}
	require.Greater(t, len(seen), 1)
	a := w.do("GET", "/v1/jobs/"+shop+"/deploys/2/events", "")
	require.Equal(t, "text/event-stream", a.header.Get("Content-Type"))
	require.Equal(t, 1, strings.Count(a.body, "event: "))
	require.True(t, strings.HasPrefix(a.body, "event: end\ndata: {"), a.body)
	reported := 0
	for _, err := range w.FollowDeploy(ctx, shop, 9) {
		reported++
		require.ErrorContains(t, err, "no deploy 9")
	}
	require.Equal(t, 1, reported)
}

// The long poll returns at the end of a deploy, or at any change if an ETag is given.
func TestDeploy_LongPoll(t *testing.T) { bubble.Run(t, testDeploy_LongPoll) }
func testDeploy_LongPoll(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	w.deploy(shop, site(`"command": "./slow"`))
	path := "/v1/jobs/" + shop + "/deploys/current"
	w.eventually("nothing changes any more", func() bool {
		a := w.do("GET", path, "")
		require.True(t, strings.HasPrefix(a.header.Get("ETag"), `W/"`))
		return strings.Contains(a.body, `"state":"starting"`)
	})
	tag := w.do("GET", path, "").header.Get("ETag")
	a := w.do("GET", path+"?wait=10ms", "", "If-None-Match: "+tag)
	require.Equal(t, http.StatusNotModified, a.status, a.body)
	require.Empty(t, a.body)
	require.Equal(t, tag, a.header.Get("ETag"))
	a = w.do("GET", path+"?wait=10ms", "")
	require.Equal(t, http.StatusOK, a.status)
	require.Contains(t, a.body, `"state":"in_progress"`, "the wait is over before the deploy is")
	responses := make(chan response, 2)
	go func() { responses <- w.do("GET", path+"?wait=5m", "", "If-None-Match: "+tag) }()
	go func() { responses <- w.do("GET", path+"?wait=5m", "") }()
	w.eventually("both wait", func() bool {
		return strings.Contains(w.do("GET", "/metrics", "").body, `perigee_http_streams{kind="waits"} 2`)
	})
	_, err := w.PauseDeploy(ctx, shop, 2, "", client.WriteOptions{})
	require.NoError(t, err)
	a = <-responses
	require.Equal(t, http.StatusOK, a.status)
	require.Contains(t, a.body, `"paused":true`)
	_, err = w.CancelDeploy(ctx, shop, 2, "", client.WriteOptions{})
	require.NoError(t, err)
	a = <-responses
	require.Contains(t, a.body, `"number":2`, "current is that of when it was asked")
	require.Contains(t, a.body, `"state":"cancelled"`)
}
