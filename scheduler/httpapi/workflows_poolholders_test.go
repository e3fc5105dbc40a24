package httpapi_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

func TestPools_NameOnlyVisibleHolders(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t, withAccess(httpapi.ReadsTeam))
		admin, devel := w.token("admin", "*"), w.token("viewer", "alpha", "devel")
		w.must("PUT", "/v1/pools/alpha/db", `{"slots":1}`, admin)
		const waiter = "/v1/jobs/alpha/devel/flow"
		for _, job := range []string{"/v1/jobs/alpha/prod/pay", waiter} {
			w.must("PUT", job, `{"kind":"workflow","tasks":{"load":{"pool":"db",`+work+`}}}`, admin)
			w.must("POST", job+"/runs", `{"runs":[{}]}`, admin)
		}
		run := waiter + "/workflow-runs/" + read[api.Page[api.Run]](w, waiter+"/runs", admin).Items[0].ID

		holder := (*read[api.Page[api.Pool]](w, "/v1/pools", admin).Items[0].Holders)[0]
		require.Equal(t, "alpha/prod/pay--load", holder.Job)
		require.Equal(t, "waits for the pool db, held by load of alpha/prod/pay/"+holder.Part.Run,
			read[api.WorkflowRun](w, run, admin).Tasks[0].Reason)

		pool := read[api.Page[api.Pool]](w, "/v1/pools", devel).Items[0]
		require.Equal(t, 1, pool.Used)
		require.Nil(t, pool.Holders)
		require.Equal(t, "waits for the pool db, held by 1 other run",
			read[api.WorkflowRun](w, run, devel).Tasks[0].Reason)
	})
}

func TestRuns_OfATaskJobWarn(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		require.Less(t, w.do("PUT", "/v1/pools/alpha/db", `{"slots":1}`).status, 300)
		w.put("alpha/devel/flow",
			`{"kind":"workflow","tasks":{"load":{"pool":"db",`+work+`},"free":{`+work+`}}}`)
		w.put("alpha/devel/web", `{"kind":"service","update":{"before":"migrate"},`+work+`}`)
		warnings := func(name string) []string {
			written, err := w.StartRuns(t.Context(), "alpha/devel/"+name, []api.NewRun{{}}, client.WriteOptions{})
			require.NoError(t, err)
			return written.Warnings
		}
		require.Equal(t,
			[]string{"this run takes no slot of the pool db: only runs of the workflow alpha/devel/flow do"},
			warnings("flow--load"))
		require.Contains(t, strings.Join(warnings("web--before"), ""), "no deploy counts the result")
		require.Empty(t, warnings("flow--free"))
		require.Empty(t, warnings("flow"))
	})
}
