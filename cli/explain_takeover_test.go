package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// TestExplain_UnknownReason checks that pending tasks are reported even if the reason is unknown.
func TestExplain_UnknownReason(t *testing.T) {
	t.Parallel()
	job := api.Job{
		Job: "web/devel/hello", Kind: api.KindService, State: "starting", Instances: 2, Tasks: api.Counts{Pending: 2},
	}
	responses := map[string]any{"GET " + helloPath: job, "GET " + helloPath + "/tasks": api.Page[api.Task]{}}
	code, out, errs := newFakeAPI(t, responses).run("explain", "web/devel/hello")
	require.Zero(t, code, errs)
	require.Contains(t, out, "2 tasks are pending; the reason is not known yet.")
	require.NotContains(t, out, "No task is waiting")

	job.Pending = []api.PendingReason{{Deploy: 1, Tasks: 2, Summary: "why is not known here: nobody leads"}}
	responses["GET "+helloPath] = job
	_, out, _ = newFakeAPI(t, responses).run("explain", "web/devel/hello")
	require.Contains(t, out, "2 tasks of deploy 1 are pending: why is not known here: nobody leads")
	require.NotContains(t, out, "does not know yet")
}

// TestJobs_WhyTasksWait checks that the reasons come from the leader, since a standby does not know them.
func TestJobs_WhyTasksWait(t *testing.T) {
	t.Parallel()
	waiting := func(reason string) []api.PendingReason {
		return []api.PendingReason{{Deploy: 1, Tasks: 2, Summary: reason}}
	}
	jobs := api.Page[api.Job]{
		Items: []api.Job{
			{
				Job:     "web/devel/hello",
				Kind:    api.KindService,
				State:   "waiting",
				Pending: waiting("only the leader knows"),
			},
		},
	}
	responses := map[string]any{
		"GET /v1/jobs": jobs, "GET /v1/agents": api.Page[api.Agent]{}, "GET /readyz": api.Readiness{Ready: true},
	}
	for _, command := range []string{"job list", "status"} {
		_, out, _ := newFakeAPI(t, responses).run(strings.Fields(command)...)
		require.Contains(t, out, "only the leader knows")
	}
	responses["GET /v1/pending"] = api.Page[api.JobPending]{
		Items: []api.JobPending{{Job: "web/devel/hello", Reasons: waiting("fits nowhere")}},
	}
	for _, command := range []string{"job list", "status"} {
		code, out, errs := newFakeAPI(t, responses).run(strings.Fields(command)...)
		require.Zero(t, code, errs)
		require.Contains(t, out, "fits nowhere")
	}
}

// TestAgents_DuringFailover checks that agents are still listed while the leader changes, with what is
// known.
func TestAgents_DuringFailover(t *testing.T) {
	t.Parallel()
	jobs := api.Page[api.Job]{Items: []api.Job{{Job: "web/devel/hello", Kind: api.KindService, State: "running"}}}
	known := api.Page[api.Agent]{
		Items: []api.Agent{{ID: "a-1", Host: "host-1", Tasks: 3, Note: "what it has is not known: nobody leads"}},
	}
	responses := map[string]any{
		"GET /v1/jobs": jobs, "GET /v1/agents": known, "GET /readyz": api.Readiness{Ready: true},
	}
	r := newFakeAPI(t, responses)
	code, out, errs := r.run("agent", "list")
	require.Zero(t, code, errs)
	require.Regexp(t, `host-1 +\? +\? +\? +\? +3 +\? +a-1`, out)
	require.Equal(t, "?: what it has is not known: nobody leads\n", errs)
	_, out, _ = r.run("status")
	require.Contains(t, out, "1 agent, 3 tasks on agents")

	responses["GET /v1/agents"] = &api.Problem{Status: http.StatusServiceUnavailable, Detail: "nobody leads"}
	code, out, errs = newFakeAPI(t, responses).run("status")
	require.Zero(t, code, errs)
	require.Contains(t, out, "agents unknown")
	require.Contains(t, out, "web/devel/hello")
}
