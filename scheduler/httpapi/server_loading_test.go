package httpapi_test

import (
	"log/slog"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// A scheduler that has not read its journal must not report that there are no jobs: a client that follows
// a job across a restart would believe it.
func TestReads_AreRejectedBeforeJournalLoads(t *testing.T) {
	bubble.Run(t, testReads_AreRejectedBeforeJournalLoads)
}
func testReads_AreRejectedBeforeJournalLoads(t *testing.T) {
	w := &world{TB: t, engine: engine.New(engine.Options{Journal: new(memory.Storage).Open(), Caller: newMesos(t)})}
	s, err := httpapi.New(httpapi.Options{Scheduler: w.engine, Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	w.api = bubble.NewServer(s.Handler())
	t.Cleanup(w.api.Close)
	w.url = w.api.URL
	for _, path := range []string{
		"/v1/jobs", "/v1/jobs/web/prod/site", "/v1/jobs/web/prod/site/endpoints/watch", "/v1/tasks",
	} {
		w.do("GET", path, "").problem(http.StatusServiceUnavailable)
	}
	require.Equal(t, http.StatusOK, w.do("GET", "/healthz", "").status)
}
