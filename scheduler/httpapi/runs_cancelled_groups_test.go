package httpapi_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestRunGroup_CancelStopsLaterRequests(t *testing.T) {
	bubble.Run(t, testRunGroup_CancelStopsLaterRequests)
}
func testRunGroup_CancelStopsLaterRequests(t *testing.T) {
	const job, build = "ci/prod/test", "build-1"
	w := begin(t)
	w.put(job, batch)
	writes := 0
	overtaken := w.overtakenClient(func() {
		if writes++; writes == 2 {
			_, err := w.CancelRuns(ctx, job, api.CancelRuns{Group: build}, client.WriteOptions{})
			require.NoError(t, err)
		}
	})
	runs := slices.Repeat([]api.NewRun{{Group: build}}, api.MaxRunsPerCall+1)
	started, err := overtaken.StartManyRuns(ctx, job, runs, client.WriteOptions{})
	require.ErrorContains(t, err, "group build-1 of ci/prod/test was cancelled")
	require.Len(t, started, api.MaxRunsPerCall)

	continueAfter := func(run string) int {
		return w.do("POST", "/v1/jobs/"+job+"/runs", `{"runs":[{"group":"build-1"}],"continues":"`+run+`"}`).status
	}
	again, err := w.StartRuns(ctx, job, runs[:1], client.WriteOptions{})
	require.NoError(t, err, "the group can be used again")
	require.Less(t, continueAfter(again.Runs[0]), http.StatusMultipleChoices)
	require.Equal(t, http.StatusConflict, continueAfter(started[0]))
	require.Equal(t, http.StatusUnprocessableEntity, continueAfter("nonsense"))
}

// beforeWrite is a transport that calls a function before each write.
type beforeWrite func()

func (f beforeWrite) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		f()
	}
	return http.DefaultClient.Do(r)
}

// overtakenClient returns a client that calls a function before each write.
func (w *world) overtakenClient(before beforeWrite) *client.Client {
	w.Helper()
	c, err := client.New(w.url, client.WithActor("tester"), client.WithHTTPClient(&http.Client{Transport: before}))
	require.NoError(w, err)
	return c
}
