package daemon_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestSingularity_ListsAllTasks(t *testing.T) { bubble.Run(t, testSingularity_ListsAllTasks) }
func testSingularity_ListsAllTasks(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start(withSingularity)
	spec := specOf(t, "alpha/prod/billing", labelledBatch("Billing", ""))
	spec.Resources.CPUs = 1000 // fits nowhere
	_, err := p.PutJob(t.Context(), spec, client.PutOptions{})
	require.NoError(t, err)
	_, err = p.StartRuns(t.Context(), spec.Job, make([]api.NewRun, 1001), client.WriteOptions{})
	require.NoError(t, err)
	bubble.Advance(time.Second)
	var parent struct{ TaskIDs map[string][]any }
	body := p.singularity(http.StatusOK, "GET", "/requests/request/Billing", "")
	require.NoError(t, json.Unmarshal([]byte(body), &parent))
	require.Equal(t, 1001, len(parent.TaskIDs["pending"]))
}

func TestSingularity_HistoryIgnoresMessages(t *testing.T) {
	bubble.Run(t, testSingularity_HistoryIgnoresMessages)
}
func testSingularity_HistoryIgnoresMessages(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start(withSingularity)
	p.singularity(http.StatusOK, "POST", "/requests", `{"id":"Billing","requestType":"ON_DEMAND"}`)
	p.singularity(http.StatusOK, "POST", "/deploys",
		`{"message":"changed by a client of Singularity, again",`+singularityDeploy("Billing", "")[1:])
	p.singularity(http.StatusOK, "POST", "/requests",
		`{"id":"Billing","requestType":"ON_DEMAND","taskExecutionTimeLimitMillis":60000}`)
	body := p.singularity(http.StatusOK, "GET", "/history/request/Billing/deploys", "")
	require.Equal(t, 1, strings.Count(body, "deployMarker"), body)
	require.Contains(t, body, "again")
}
