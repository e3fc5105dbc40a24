package rungrid_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/rungrid"
)

// A backfill has failed for 120 dates, of which its group lists the first 100. Three later dates have succeeded.
func TestRead_CountsEveryFailureWithoutAColumn(t *testing.T) {
	t.Parallel()
	const failures, listed = 120, 100
	for name, example := range map[string]struct {
		expired, columns, omitted int
		first                     string
	}{
		"all runs are kept":    {0, 13, 110, "d111"},
		"most have expired":    {116, 7, 116, "d117"},
		"all of them are gone": {120, 3, 120, "d121"},
	} {
		group := api.RunGroup{Runs: api.RunCounts{Failed: failures}}
		var kept []api.WorkflowRun
		for date := 1; date <= failures+3; date++ {
			r := run(fmt.Sprint("d", date), date, "succeeded")
			if date <= failures {
				r.State, r.Group = "failed", "b"
			}
			if date > example.expired {
				kept = append(kept, api.WorkflowRun{Run: r})
			} else {
				r.Interval, r.EndedAt = nil, nil
			}
			if date <= listed {
				group.Failures = append(group.Failures, r)
			}
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			response, ok := map[string]any{
				"workflow-runs": api.Page[api.WorkflowRun]{Items: kept},
				"run-groups":    api.Page[api.RunGroup]{Items: []api.RunGroup{group}},
			}[path.Base(r.URL.Path)]
			if !ok {
				w.WriteHeader(http.StatusNotFound)
			}
			assert.NoError(t, json.NewEncoder(w).Encode(response))
		}))
		t.Cleanup(server.Close)
		c, err := client.New(server.URL)
		require.NoError(t, err)
		workflow := &api.Job{Job: "etl/prod/daily", Attention: []api.Attention{{Run: "d120", Group: "b"}}}
		grid, err := rungrid.Read(t.Context(), c, workflow, 3)
		require.NoError(t, err)
		assert.Len(t, grid.Columns, example.columns, name)
		assert.Equal(t, example.first, grid.Columns[0].Run.ID, name)
		assert.Equal(t, example.omitted, grid.OmittedFailures, name)
	}
}
