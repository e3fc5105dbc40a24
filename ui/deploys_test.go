package ui_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/ui"
)

func TestDeployPage_LeadsToTheFailedTaskAfterARollback(t *testing.T) {
	t.Parallel()
	const job, path = "web/prod/shop", "/v1/jobs/web/prod/shop"
	now := time.Now()
	spec := func(ports ...string) *api.Spec { return &api.Spec{Job: job, Kind: api.KindService, Ports: ports} }
	deploy := api.Deploy{Job: job, Number: 2, From: 1, State: api.DeployRolledBack, Spec: spec("a", "b"), EndedAt: &now}
	for name, task := range map[string]api.Task{
		"it has failed": {State: "failed"}, "it was never ready": {State: "killed"},
	} {
		task.ID, task.Deploy, task.Instance, task.LaunchedAt, task.EndedAt = "t-2", 2, new(0), &now, &now
		responses := map[string]any{
			"/v1/whoami":        api.Caller{Everything: true},
			path + "/deploys/1": api.Deploy{Job: job, Number: 1, Spec: spec()},
			path + "/deploys/2": deploy,
			path + "/tasks": api.Page[api.Task]{
				Items: []api.Task{{ID: "t-1", Deploy: 1, Instance: new(0), State: "failed"}, task},
			},
			"/v1/tasks/t-2/log": api.LogLine{Line: "no database"},
		}
		pages := pagesOver(t, responses)
		w := httptest.NewRecorder()
		pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/ui/jobs/"+job+"/deploys/2", nil))
		page := w.Body.String()
		require.Contains(t, page, `href="/ui/tasks/t-2"`, name)
		require.NotContains(t, page, "t-1", name)
		require.Regexp(t, `(?s)Last lines of stdout.*no database.*Last lines of stderr`, page, name)
		require.Contains(t, page, "[&#34;a&#34;,&#34;b&#34;]", name)
	}
}

func TestDeployPage_OffersWhatTheSchedulerAllows(t *testing.T) {
	t.Parallel()
	const job, rollBack = "web/prod/shop", `href="/ui/jobs/web/prod/shop/do/rollback" data-dialog>Roll back<`
	page := func(path string, d api.Deploy, j api.Job) string {
		d.Job, d.Number = job, 2
		responses := map[string]any{
			"/v1/whoami": api.Caller{Everything: true}, "/v1/jobs/" + job: j, "/v1/jobs/" + job + "/deploys/2": d,
		}
		w := httptest.NewRecorder()
		pagesOver(t, responses).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/ui/jobs/"+job+path, nil))
		require.Equal(t, http.StatusOK, w.Code)
		return w.Body.String()
	}
	failed := api.Deploy{State: api.DeployFailed, EndedAt: new(time.Now())}
	require.NotContains(t, page("/deploys/2", failed, api.Job{}), "/do/")
	failed.Actions = api.Actions{"roll-back"}
	require.Contains(t, page("/deploys/2", failed, api.Job{}), rollBack)

	rolling := page("/deploys/2", api.Deploy{State: api.DeployInProgress, Actions: api.Actions{"pause-deploy"}}, api.Job{})
	require.Contains(t, rolling, "/do/pause")
	require.Equal(t, 1, strings.Count(rolling, "/do/"))

	isBack := api.Job{RolledBack: &api.RolledBack{Message: "it is already on deploy 1"}}
	require.Contains(t, page("/do/rollback", failed, isBack), "is already on deploy 1")
}

// pagesOver returns the interface of an API that has a fixed response for each path.
func pagesOver(t *testing.T, responses map[string]any) http.Handler {
	pages, err := ui.New(ui.Options{API: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if response, ok := responses[r.URL.Path]; ok {
			_ = json.NewEncoder(w).Encode(response)
		} else {
			http.NotFound(w, r)
		}
	})})
	require.NoError(t, err)
	return pages
}
