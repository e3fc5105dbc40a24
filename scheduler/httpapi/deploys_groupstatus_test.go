package httpapi_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

const neverStarts = `"command": "./broken", "update": {"retries": 0}`

func TestFailedGroup_OutlastsOthers(t *testing.T) { bubble.Run(t, testFailedGroup_OutlastsOthers) }
func testFailedGroup_OutlastsOthers(t *testing.T) {
	w := begin(t)
	start := func(job, spec string) string {
		g, err := w.StartGroup(ctx, release(specOf(job, spec)), client.WriteOptions{})
		require.NoError(t, err)
		return g.ID
	}
	failed := start("web/prod/new", site(neverStarts))
	_, err := w.CancelGroup(ctx, start("web/prod/slow", site(`"command": "./slow"`)), "", client.WriteOptions{})
	require.NoError(t, err)
	bubble.Advance(time.Minute)
	for range 101 {
		start("etl/prod/load", batch)
	}
	w = w.restart()
	problems := read[api.Summary](w, "/v1/summary").Attention
	require.Len(t, problems, 1, "a cancelled group is none")
	require.Equal(t, failed, problems[0].DeployGroup)

	w.put("web/prod/new", batch)
	_, err = w.RemoveJob(ctx, "web/prod/new", client.WriteOptions{})
	require.NoError(t, err)
	require.Empty(t, read[api.Summary](w, "/v1/summary").Attention)
}

func TestVisible_GroupsAndBuilds(t *testing.T) { bubble.Run(t, testVisible_GroupsAndBuilds) }
func testVisible_GroupsAndBuilds(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin, alpha := w.token("admin", "*"), w.token("viewer", "alpha")
	w.do("PUT", "/v1/jobs/beta/prod/app", site(`"env": {"GIT_SHA": "9f86d08"}`), admin)
	w.do("POST", "/v1/deploy-groups", `{"specs": [`+withJobName("beta/prod/pay", site(neverStarts))+","+
		withJobName("alpha/prod/site", service)+`]}`, admin)
	bubble.Advance(time.Minute)
	for token, want := range map[string]int{admin: 1, alpha: 0} {
		require.Len(t, read[api.Summary](w, "/v1/summary", token).Attention, want)
		require.Len(t, read[api.SearchResults](w, "/v1/search?q=9f86d08", token).Items, want)
	}
}

func TestPromote_OnlyTheNamedStep(t *testing.T) { bubble.Run(t, testPromote_OnlyTheNamedStep) }
func testPromote_OnlyTheNamedStep(t *testing.T) {
	w := begin(t)
	w.deploy("web/prod/a", site(`"instances": 4`))
	bubble.Advance(time.Minute)
	w.deploy("web/prod/a", site(`"instances": 4, "command": "./new", "update": {"strategy": "canary",
		"steps": [{"instances": 1, "manual": true}, {"instances": 2, "manual": true}]}`))
	for _, want := range []int{http.StatusOK, http.StatusConflict} {
		bubble.Advance(time.Minute)
		a := w.do("POST", "/v1/jobs/web/prod/a/deploys/2/promote", `{"step": 1}`)
		require.Equal(t, want, a.status, a.body)
	}
}
