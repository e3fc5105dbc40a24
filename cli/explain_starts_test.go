package cli

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestExplain_FailedStarts(t *testing.T) {
	t.Parallel()
	const job, path = "web/prod/shop", "/v1/jobs/web/prod/shop"
	const reason = "could not start on a1: Path '/srv/data' in HOST_PATH volume does not exist"
	instance, past, next := 0, time.Now().Add(-time.Minute), time.Now().Add(time.Hour)
	lost := api.Task{
		ID: "t-1", Job: job, Instance: &instance, State: "lost", Message: reason, LaunchedAt: &past, EndedAt: &past,
	}
	ran := lost
	ran.RunningAt, ran.Message = &past, "its agent is gone"
	restart := api.Task{ID: "t-2", Job: job, Instance: &instance, State: "pending", Attempt: 5, NotBefore: &next}
	failed := api.Task{ID: "t-1", Job: job, Run: "r", State: "failed", Message: "exited with status 1", EndedAt: &past}
	retry := api.Task{
		ID: "t-2", Job: job, Run: "r", State: "pending", Attempt: 1, Message: "waits 4s: " + reason, NotBefore: &next,
	}
	full := retry
	full.Timeline = append(slices.Repeat([]api.Moment{{State: "pending"}, {State: "launching"}, {State: "lost"}}, 4),
		api.Moment{State: "pending"})
	second := api.Task{ID: "t-3", Job: job, Run: "r", State: "pending", Attempt: 2, NotBefore: &next,
		Message: "waits 4s: crash loop backoff", Timeline: []api.Moment{{State: "pending"}}}
	for name, c := range map[string]struct {
		kind  api.Kind
		tasks []api.Task
		want  string
	}{
		"run": {api.KindBatch, []api.Task{retry},
			`/r could not start the last 4 times: retrying in \w+\.\n  waits 4s: ` + reason},
		"run that failed": {api.KindBatch, []api.Task{failed, retry},
			`/r could not start the last 4 times: .*\n  waits 4s: ` + reason},
		"run that started": {api.KindBatch, []api.Task{failed, second},
			`/r failed: retrying in .* as attempt 2\.\n.* failed: exited with status 1`},
		"instance": {api.KindService, []api.Task{lost, ran, lost, lost, restart},
			`/0 could not start the last 2 times: .*\n.* lost: ` + reason},
		"instance, once":    {api.KindService, []api.Task{lost, restart}, `/0 could not start: retrying in `},
		"instance that ran": {api.KindService, []api.Task{lost, ran, restart}, `/0 was lost: it restarts in \w+\.`},
	} {
		code, out, errs := newFakeAPI(t, map[string]any{
			"GET " + path:            api.Job{Job: job, Kind: c.kind, State: "running"},
			"GET " + path + "/tasks": api.Page[api.Task]{Items: c.tasks},
			"GET " + path + "/runs":  api.Page[api.Run]{},
			"GET /v1/tasks/t-2":      full,
			"GET /v1/tasks/t-3":      second,
		}).run("explain", job)
		require.Zero(t, code, errs)
		require.Regexp(t, c.want, out, name)
	}
}
