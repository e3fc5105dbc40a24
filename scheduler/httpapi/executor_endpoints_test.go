package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

func serviceWith(fields string) string {
	return `{"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},` + fields + `}`
}

func listing(service, format string) string {
	return serviceWith(fmt.Sprintf(`"files":{"peers":{"endpoints":{"service":%q,"port":"sql",%s}}}`, service, format))
}

func (w *world) filesRequest(task string) string {
	key := api.EndpointFilesKey(core.ExecKey(w.engine.View().Cluster(), task))
	return fmt.Sprintf(`{"task":%q,"key":%q}`, task, key)
}

// followFiles returns a function that waits for the next content of the only file of a job's task.
func (w *world) followFiles(job string) (next func() string) {
	request := w.filesRequest(w.awaitRunning(job, 1)[0].ID)
	resp, err := http.Post(w.url+api.EndpointFilesPath, "application/json", strings.NewReader(request))
	require.NoError(w, err)
	w.Cleanup(func() { resp.Body.Close() })
	require.Equal(w, http.StatusOK, resp.StatusCode)
	updates := json.NewDecoder(resp.Body)
	return func() string {
		var u api.EndpointFileUpdate
		require.NoError(w, updates.Decode(&u))
		require.Equal(w, api.EndpointFileUpdate{Path: "peers", Content: u.Content}, u)
		return u.Content
	}
}

func TestEndpointFiles_FollowTheService(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.put("shop/prod/app", listing("shop/prod/db", `"line":"$(INSTANCE) $(TASK) $(HOST):$(PORT)"`))
		next := w.followFiles("shop/prod/app")
		require.Empty(t, next(), "the task starts before the service exists")
		requireProblem := func(want string) {
			t.Helper()
			require.Contains(t, w.do("GET", "/v1/jobs/shop/prod/app", "").body, want)
		}
		requireProblem("there is no service shop/prod/db")

		w.put("shop/prod/db", serviceWith(`"ports":["sql"]`))
		content := next()
		list, err := w.Endpoints(ctx, "shop/prod/db")
		require.NoError(t, err)
		e := list.Endpoints[0]
		require.Equal(t, fmt.Sprintf("0 %s %s:%d\n", e.Task, e.Host, e.Ports["sql"]), content)
		require.Empty(t, read[api.Job](w, "/v1/jobs/shop/prod/app").Attention)

		_, err = w.ScaleJob(ctx, "shop/prod/db", 0, client.WriteOptions{})
		require.NoError(t, err)
		require.Empty(t, next())
		w.put("shop/prod/db", serviceWith(`"ports":["sqll"]`))
		requireProblem("shop/prod/db has no port sql, but has sqll")
	})
}

func TestEndpointFiles_NameTheUpstreamOfAMissingService(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.put("shop/prod/front", listing("shop/prod/db", `"template":"nginx"`))
		require.Contains(t, w.followFiles("shop/prod/front")(), "upstream shop_prod_db_sql {\n    server 127.0.0.1:1 down;")
	})
}

func TestEndpointFiles_NeedTheConsentOfAnotherTeam(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		const job = "ads/prod/app"
		spec := listing("shop/prod/db", `"line":"$(HOST)"`)
		absent := w.do("PUT", "/v1/jobs/"+job, spec).problem(http.StatusUnprocessableEntity)
		w.put("shop/prod/db", serviceWith(`"ports":["sql"],"dependents":["ads/devel/*"]`))
		refused := w.do("PUT", "/v1/jobs/"+job, spec).problem(http.StatusUnprocessableEntity)
		require.Equal(t, absent.Detail, refused.Detail, "it does not reveal that the service exists")
		require.ErrorContains(t, &refused, "dependents")
		w.awaitDeployEnd("shop/prod/db", 1, api.DeploySucceeded)
		database := w.awaitRunning("shop/prod/db", 1)[0]

		w.put("shop/prod/db", serviceWith(`"ports":["sql"],"dependents":["ads/prod/*"]`))
		w.put(job, spec)
		next := w.followFiles(job)
		require.Equal(t, database.Host+"\n", next())
		w.awaitDeployEnd("shop/prod/db", 2, api.DeploySucceeded)
		revoked := w.put("shop/prod/db", serviceWith(`"ports":["sql"]`))
		require.Contains(t, strings.Join(revoked.Warnings, "\n"), "the files of "+job+" no longer list")
		require.Empty(t, next())
		w.awaitDeployEnd("shop/prod/db", 3, api.DeploySucceeded)
		_, err := w.Rollback(ctx, "shop/prod/db", api.RollbackRequest{}, client.WriteOptions{})
		require.NoError(t, err)
		require.Equal(t, database.Host+"\n", next())
		w.awaitDeployEnd("shop/prod/db", 4, api.DeploySucceeded)
		require.Equal(t, database.ID, w.awaitRunning("shop/prod/db", 1)[0].ID, "dependents restarts nothing")
	})
}

func TestEndpointFiles_OnlyForTheExecutorOfALiveTask(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.put("shop/prod/app", listing("shop/prod/db", `"line":"$(HOST)"`))
		w.put("shop/prod/db", serviceWith(`"ports":["sql"]`))
		task, other := w.awaitRunning("shop/prod/app", 1)[0].ID, w.awaitRunning("shop/prod/db", 1)[0].ID
		w.do("POST", api.EndpointFilesPath, strings.Replace(w.filesRequest(other), other, task, 1)).
			problem(http.StatusForbidden)
		w.end(task, 1)
		w.do("POST", api.EndpointFilesPath, w.filesRequest(task)).problem(http.StatusConflict)
	})
}
