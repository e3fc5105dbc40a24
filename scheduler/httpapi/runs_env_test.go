package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestRunEnv_IsShownAndRepeated(t *testing.T) { bubble.Run(t, testRunEnv_IsShownAndRepeated) }
func testRunEnv_IsShownAndRepeated(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t, withHistory)
	w.put(job, batch)
	w.do("POST", "/v1/jobs/"+job+"/runs", `{"runs":[{"env":{"1A":"b"}}]}`).problem(http.StatusUnprocessableEntity)
	started, err := w.StartRuns(ctx, job,
		[]api.NewRun{{Env: map[string]string{"LOG_LEVEL": "debug", "DB_PASSWORD": "hush"}}}, client.WriteOptions{})
	require.NoError(t, err)
	w.awaitRunning(job, 1)
	w.end(w.taskOf(job, started.Runs[0]), 0)
	second, err := w.StartRuns(ctx, job,
		[]api.NewRun{{RerunOf: started.Runs[0], Env: map[string]string{"LOG_LEVEL": "info"}}}, client.WriteOptions{})
	require.NoError(t, err)
	for id, level := range map[string]string{started.Runs[0]: "debug", second.Runs[0]: "info"} {
		run, err := w.Run(ctx, job, id)
		require.NoError(t, err)
		require.Equal(t, map[string]string{"LOG_LEVEL": level, "DB_PASSWORD": "***"}, run.Env)
	}
	require.Equal(t, "hush", w.engine.View().Run(job, second.Runs[0]).Env["DB_PASSWORD"], "not its mark")
}
