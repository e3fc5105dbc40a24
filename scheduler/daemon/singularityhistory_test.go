package daemon_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// The live state has only the last deploys of a job. Scripts know earlier ones by their IDs, also in those of tasks.
func TestSingularity_KnowsDeploysInHistory(t *testing.T) {
	bubble.Run(t, testSingularity_KnowsDeploysInHistory)
}
func testSingularity_KnowsDeploysInHistory(t *testing.T) {
	p := beginGroup(t, 0).start(withSingularity)
	deploy := func(n, status int) {
		p.singularity(status, "POST", "/deploys", fmt.Sprintf(`{"deploy": {"requestId": "Sum", "id": "build.%d",
			"command": "echo %[1]d", "resources": {"cpus": 0.1, "memoryMb": 32}}}`, n))
	}
	history := func(path string) string { return p.singularity(http.StatusOK, "GET", "/history/request/Sum"+path, "") }
	p.singularity(http.StatusOK, "POST", "/requests", `{"id": "Sum", "requestType": "ON_DEMAND"}`)
	deploy(1, http.StatusOK)
	p.singularity(http.StatusOK, "POST", "/requests/request/Sum/run", `{"runId": "first"}`)
	bubble.Advance(10 * time.Second)
	require.Contains(t, history("/run/first"), `"lastTaskState":"TASK_FINISHED"`)

	last := 1
	p.eventually("later deploys leave the first only in history", func() bool {
		last++
		deploy(last, http.StatusOK)
		d, err := p.Deploy(t.Context(), "alpha/prod/sum", 2)
		return err == nil && d.Archived
	})
	require.Contains(t, history("/deploy/build.1"), `"command":"echo 1"`)
	require.Contains(t, history("/run/first"), `"deployId":"build.1"`)
	deploy(1, http.StatusBadRequest)
}
