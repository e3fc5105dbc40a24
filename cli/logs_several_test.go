package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// workersWithLogs returns the responses for n services that have each written a line.
func workersWithLogs(n int) map[string]any {
	responses, page := map[string]any{}, api.Page[api.Job]{}
	for i := range n {
		j := api.Job{Job: fmt.Sprint("web/prod/w-", i), Kind: api.KindService}
		page.Items = append(page.Items, j)
		responses["GET /v1/jobs/"+j.Job+"/log"] = api.JobLogLine{
			Task: "t", Instance: new(0), Stream: api.LogStdout, LogLine: api.LogLine{Line: "hello"},
		}
	}
	responses["GET /v1/jobs"] = page
	return responses
}

func TestLogs_OfSeveralJobsOutliveAFailure(t *testing.T) {
	t.Parallel()
	responses := workersWithLogs(104)
	responses["GET /v1/jobs/web/prod/w-7/log"] = &api.Problem{Status: http.StatusUnauthorized}
	delete(responses, "GET /v1/jobs/web/prod/w-8/log")
	for _, follow := range []string{"--follow=false", "--follow"} {
		code, out, errs := newFakeAPI(t, responses).run("logs", follow, "--since", "1h", "web/*/w-*", "web/prod/w-1")
		require.Equal(t, exit.Rejected, code, errs)
		require.Equal(t, 102, strings.Count(out, "hello"))
		require.Contains(t, out, "web/prod/w-103/0 │ hello\n")
		require.Contains(t, errs, "cannot read the logs of web/prod/w-7\n")
	}
}

func TestLogs_LimitsTheJobsThatItFollows(t *testing.T) {
	t.Parallel()
	code, _, errs := newFakeAPI(t, workersWithLogs(maxFollowedLogs+1)).run("logs", "-f", "*/*/*")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, errs, "at most 500")
}
