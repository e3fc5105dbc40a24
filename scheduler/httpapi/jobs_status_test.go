package httpapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const crashing = `{"job":"web/prod/shop","kind":"service","command":"./broken","ready":{"after":"1m"},
	"resources":{"cpus":0.1,"memory":"64MiB"},"update":{"retries":0}}`

// requireStatus checks that the only job, the summary and all filters agree.
func (w *world) requireStatus(job, want string) {
	w.Helper()
	require.Equal(w, want, read[api.Job](w, "/v1/jobs/"+job).Status)
	require.Equal(w, map[string]int{want: 1}, read[api.Summary](w, "/v1/summary").Statuses)
	for _, status := range api.JobStatuses() {
		found := read[api.Page[api.Job]](w, "/v1/jobs?status="+status).Items
		require.Equal(w, status == want || status == "idle" && want == "succeeded", len(found) == 1, status)
	}
}

// runOnce starts a run without retries, and ends it.
func (w *world) runOnce(job string, exitCode int) {
	w.Helper()
	_, err := w.StartRuns(ctx, job, []api.NewRun{{Retries: new(0)}}, client.WriteOptions{})
	require.NoError(w, err)
	w.end(w.awaitRunning(job, 1)[0].ID, exitCode)
}

func TestJobStatus_OfRuns(t *testing.T) { bubble.Run(t, testJobStatus_OfRuns) }
func testJobStatus_OfRuns(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t)
	w.put(job, batch)
	w.requireStatus(job, "idle")
	w.runOnce(job, 0)
	w.requireStatus(job, "succeeded")
	w.runOnce(job, 1)
	w.requireStatus(job, "failed")
	require.Equal(t, "idle", read[api.Page[api.Job]](w, "/v1/jobs?state=idle").Items[0].State, "as released")
}

func TestJobStatus_OfACrashLoop(t *testing.T) { bubble.Run(t, testJobStatus_OfACrashLoop) }
func testJobStatus_OfACrashLoop(t *testing.T) {
	w := begin(t)
	w.put("web/prod/shop", crashing)
	bubble.Advance(10 * time.Second)
	w.requireStatus("web/prod/shop", "failing")
}

func TestFailures_OfAnUnchangedSpec(t *testing.T) { bubble.Run(t, testFailures_OfAnUnchangedSpec) }
func testFailures_OfAnUnchangedSpec(t *testing.T) {
	const job, want = "web/prod/shop", `"failures":["web/prod/shop already has this spec, from deploy 1, which failed`
	w := begin(t)
	w.put(job, crashing)
	redeploy := func() []string {
		return []string{w.do("PUT", "/v1/jobs/"+job, crashing).body,
			w.do("POST", "/v1/jobs/"+job+"/deploys", `{"spec":`+crashing+`}`).body,
			w.do("POST", "/v1/deploy-groups", `{"specs":[`+crashing+`]}`).body}
	}
	for _, body := range redeploy() {
		require.Contains(t, body, want)
	}
	_, err := w.PauseJob(ctx, job, "", client.WriteOptions{})
	require.NoError(t, err)
	for _, body := range redeploy() {
		require.NotContains(t, body, want)
	}
}

func TestProduction_FollowsTheSetting(t *testing.T) { bubble.Run(t, testProduction_FollowsTheSetting) }
func testProduction_FollowsTheSetting(t *testing.T) {
	w := begin(t, func(w *world) { w.options.Production = []string{"live"} })
	require.Equal(t, []string{"live"}, read[api.Caller](w, "/v1/whoami").ProductionStages)
	for job, want := range map[string]bool{"ci/live/test": true, "ci/prod/test": false} {
		plan := w.do("POST", "/v1/jobs/"+job+"/plan", batch).body
		require.Equal(t, want, strings.Contains(plan, `"production":true`), plan)
		w.put(job, batch)
		require.Equal(t, want, read[api.Job](w, "/v1/jobs/"+job).Production, job)
	}
}

func TestRuns_WaitForMaxRunning(t *testing.T) { bubble.Run(t, testRuns_WaitForMaxRunning) }
func testRuns_WaitForMaxRunning(t *testing.T) {
	const job, runs = "ci/prod/test", "/v1/jobs/ci/prod/test/runs"
	w := begin(t)
	w.put(job, `{"max_running":1,`+batch[1:])
	w.do("POST", runs, `{"runs":[{},{}]}`)
	first := w.awaitRunning(job, 1)[0]
	require.Len(t, read[api.Page[api.Run]](w, runs+"?state=active").Items, 1)
	second := read[api.Page[api.Run]](w, runs+"?state=waiting").Items[0]
	require.Contains(t, second.Reason, "max_running is 1")
	require.Equal(t, second, read[api.Run](w, runs+"/"+second.ID))
	w.end(first.ID, 0)
	require.Equal(t, "active", read[api.Run](w, runs+"/"+second.ID).State)
}

func TestRollout_IsRoutine(t *testing.T) { bubble.Run(t, testRollout_IsRoutine) }
func testRollout_IsRoutine(t *testing.T) {
	w := begin(t)
	for job, cpus := range map[string]string{"web/prod/small": "0.1", "web/prod/large": "1001"} {
		w.put(job, `{"kind":"service","command":"./slow","resources":{"cpus":`+cpus+`,"memory":"64MiB"}}`)
		r := read[api.Job](w, "/v1/jobs/"+job).LatestDeploy.Rollout
		require.Equal(t, cpus == "0.1", r.Routine, r.Waits)
	}
}
