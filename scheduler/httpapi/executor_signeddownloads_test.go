package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

func TestBuckets_RequestsOfExecutors(t *testing.T) { bubble.Run(t, testBuckets_RequestsOfExecutors) }
func testBuckets_RequestsOfExecutors(t *testing.T) {
	const job, uri = "etl/prod/load", "s3://builds/app"
	grant, err := s3uri.NewGrant("etl", "s3://builds")
	require.NoError(t, err)
	w := beginWithConfig(t, new(memory.Storage), core.Config{Policy: admit.Policy{Buckets: s3uri.Grants{grant}}})
	w.put(job, strings.Replace(batch, "{", fmt.Sprintf(`{"artifacts":[{"uri":%q,"sha256":"%064d"}],`, uri, 0), 1))
	_, err = w.StartRuns(ctx, job, []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	task := w.awaitRunning(job, 1)[0].ID
	key := core.TaskKey(w.engine.View().Cluster(), task)
	rejection := func(status int, path, key, uri string) string {
		return w.do("POST", path, fmt.Sprintf(`{"task":%q,"key":%q,"uri":%q}`, task, key, uri)).problem(status).Detail
	}
	require.Contains(t, rejection(http.StatusForbidden, api.DownloadPath, "wrong", uri), "not that of this task")
	require.Contains(t, rejection(http.StatusForbidden, api.DownloadPath, key, uri+"2"), "not an artifact of this task")
	require.Contains(t, rejection(http.StatusConflict, api.DownloadPath, key, uri), "already has its artifacts")
}
