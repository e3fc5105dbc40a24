package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const (
	joinJob    = "data/prod/join"
	taskFields = `"resources":{"cpus":0.1,"memory":"64MiB"},"command":`
)

// failJoin runs a workflow whose tasks a, b and c fail before their join, and returns the ID of the run.
func (w *world) failJoin() string {
	w.put(joinJob, fmt.Sprintf(`{"kind":"workflow","tasks":{"a":{%[1]s"./broken"},"b":{%[1]s"./broken"},`+
		`"c":{%[1]s"./broken","each":["x","y","z"]},"join":{%[1]s"./join","needs":["a","b","c"]}}}`, taskFields))
	started, err := w.StartRuns(ctx, joinJob, make([]api.NewRun, 1), client.WriteOptions{})
	require.NoError(w, err)
	require.True(w, w.engine.View().Run(joinJob, started.Runs[0]).State.Terminal(), "the run fails")
	return started.Runs[0]
}

func TestMark_ConcurrentMarksContinueARunOnce(t *testing.T) {
	bubble.Run(t, testMark_ConcurrentMarksContinueARunOnce)
}
func testMark_ConcurrentMarksContinueARunOnce(t *testing.T) {
	w := begin(t)
	id := w.failJoin()
	var marks errgroup.Group
	for _, task := range []string{"a", "b", "c"} {
		marks.Go(func() error {
			_, err := w.SucceedTask(ctx, joinJob, id, task, api.TaskValues{}, client.WriteOptions{})
			return err
		})
	}
	require.NoError(t, marks.Wait())
	w.awaitRunning(joinJob+"--join", 1)
	for job, runs := range map[string]int{"": 2, "--a": 1, "--b": 1, "--c": 3, "--join": 1} {
		require.Len(t, read[api.Page[api.Run]](w, "/v1/jobs/"+joinJob+job+"/runs").Items, runs, job)
	}
}

func TestRerun_RetryGetsTheSameRun(t *testing.T) { bubble.Run(t, testRerun_RetryGetsTheSameRun) }
func testRerun_RetryGetsTheSameRun(t *testing.T) {
	w := begin(t)
	body := fmt.Sprintf(`{"runs":[%q]}`, w.failJoin())
	w.mesos.setStuck(true)
	first := w.do("POST", "/v1/jobs/"+joinJob+"/rerun", body, "Idempotency-Key: one")
	require.Equal(t, http.StatusOK, first.status, first.body)
	require.Equal(t, first.body, w.do("POST", "/v1/jobs/"+joinJob+"/rerun", body, "Idempotency-Key: one").body)
	require.Regexp(t, `was continued by run \S+, which has not ended yet`,
		w.do("POST", "/v1/jobs/"+joinJob+"/rerun", body).body)
}

func TestTaskItems_ArePaged(t *testing.T) { bubble.Run(t, testTaskItems_ArePaged) }
func testTaskItems_ArePaged(t *testing.T) {
	w := begin(t)
	id := w.failJoin()
	var names []string
	for item, err := range client.All(func(cursor string) (*api.Page[api.ItemProgress], error) {
		return w.TaskItems(ctx, joinJob, id, "c", client.ItemFilter{Cursor: cursor, Limit: 1})
	}) {
		require.NoError(t, err)
		names = append(names, item.Name+" "+item.State)
	}
	require.Equal(t, []string{"x failed", "y failed", "z failed"}, names)
}
