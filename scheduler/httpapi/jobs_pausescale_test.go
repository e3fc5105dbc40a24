package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/events/cloudevent"
)

func TestTimed_ActionsAreReportedAndRevert(t *testing.T) {
	bubble.Run(t, testTimed_ActionsAreReportedAndRevert)
}
func testTimed_ActionsAreReportedAndRevert(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(`"health": {"http": {"path": "/", "port": "http"}}`))
	_, err := w.ScaleJobFor(ctx, shop, 3, time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	_, err = w.SkipHealth(ctx, shop, 2*time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded) // no health report arrived
	_, err = w.PauseJobFor(ctx, shop, "lunch", 3*time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	job, err := w.Job(ctx, shop)
	require.NoError(t, err)
	require.Equal(t, 3, job.Instances)
	require.True(t, job.Paused)
	require.True(t, job.SkipHealth)
	require.Len(t, job.Timed, 3)
	for i, want := range []api.TimedAction{
		{Action: api.TimedScale, Revert: "scale to 2", By: "tester", Instances: new(2)},
		{Action: api.TimedSkipHealth, Revert: "heed health checks again", By: "tester"},
		{Action: api.TimedPause, Revert: "resume", By: "tester"},
	} {
		got := job.Timed[i]
		require.WithinRange(t, got.Until, job.CreatedAt.Add(time.Duration(i+1)*time.Hour),
			time.Now().Add(time.Duration(i+1)*time.Hour+time.Second))
		got.Until = time.Time{}
		require.Equal(t, want, got)
	}
	_, err = w.HeedHealth(ctx, shop, client.WriteOptions{})
	require.NoError(t, err)
	_, err = w.ResumeJob(ctx, shop, client.WriteOptions{})
	require.NoError(t, err)
	_, err = w.ScaleJobFor(ctx, shop, 1, time.Second, client.WriteOptions{})
	require.NoError(t, err)
	w.eventually("the scale is taken back, to before the first one", func() bool {
		job, err := w.Job(ctx, shop)
		require.NoError(t, err)
		return job.Instances == 2 && len(job.Timed) == 0 && !job.SkipHealth
	})
}

func TestTimed_BadInput(t *testing.T) { bubble.Run(t, testTimed_BadInput) }
func testTimed_BadInput(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	w.put("etl/prod/load", batch)
	index := w.engine.View().Index
	for request, status := range map[string]int{
		"POST /scale?for=50%25":                  422,
		"POST /scale?for=50%":                    400,
		"POST /scale?for=-1h":                    422,
		"POST /scale?for=0s":                     422,
		"POST /scale?for=721h":                   422,
		"POST /pause?for=soon":                   422,
		"POST /pause?for=1ms":                    422,
		"POST /skip-health":                      422,
		"POST /skip-health?for=1h&x=1":           422,
		"POST /skip-health?for=" + "9999999999h": 422,
	} {
		method, path := request[:4], request[5:]
		w.do(method, "/v1/jobs/"+shop+path, `{"instances": 3}`).problem(status)
	}
	w.do("POST", "/v1/jobs/"+shop+"/scale?for=1h", `{"instances": "50%"}`).problem(http.StatusUnprocessableEntity)
	w.do("POST", "/v1/jobs/etl/prod/load/skip-health?for=1h", ``).problem(http.StatusConflict)
	w.do("POST", "/v1/jobs/"+shop+"/skip-health?for=1h", ``, `If-Match: "9"`).problem(http.StatusPreconditionFailed)
	require.Empty(t, w.events(index))
}

func TestTimedScale_PlanAndDeployWarnAlike(t *testing.T) {
	bubble.Run(t, testTimedScale_PlanAndDeployWarnAlike)
}
func testTimedScale_PlanAndDeployWarnAlike(t *testing.T) {
	const job, warning = "web/test/a", "ends the temporary scale of web/test/a to 3"
	w := begin(t)
	run := func(command string, version, instances int) string {
		_, out, errs := w.runCLI(fmt.Sprintf("job: %s\nkind: service\ninstances: %d\ncommand: ./serve %d\n"+
			"resources: {cpus: 0.05, memory: 32MiB}\n", job, instances, version), command, "-")
		return out + errs
	}
	run("deploy", 1, 1)
	w.mustCLI("", "scale", job, "3", "--for", "2h", "--wait")
	require.Contains(t, run("plan", 1, 1), "nothing to change")
	require.Contains(t, run("plan", 2, 1), "overrides the spec until ")
	require.Contains(t, run("deploy", 2, 1), "3 of 3 instances ready")
	require.Contains(t, run("plan", 2, 3), warning)
	require.Contains(t, run("plan", 3, 2), warning)
	require.Contains(t, run("deploy", 3, 2), warning)
	require.Empty(t, read[api.Job](w, "/v1/jobs/"+job).Timed)
}

func TestTimed_EventsSayWhenAChangeEnds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.deploy(shop, site(`"health": {"http": {"path": "/", "port": "http"}}`))
		before := len(w.recentEvents("job."))
		_, err := w.ScaleJobFor(ctx, shop, 3, time.Hour, client.WriteOptions{})
		require.NoError(t, err)
		_, err = w.SkipHealth(ctx, shop, time.Minute, client.WriteOptions{})
		require.NoError(t, err)
		_, err = w.PauseJobFor(ctx, shop, "lunch", 3*time.Hour, client.WriteOptions{})
		require.NoError(t, err)
		bubble.Advance(2 * time.Minute)
		var got []string
		for _, e := range w.recentEvents("job.")[before:] {
			text := e.Type
			if event := cloudevent.New("main", "1", e); event.Data.Until != nil {
				text += " " + event.Data.Until.Sub(event.Time).Round(time.Minute).String()
			}
			got = append(got, text)
		}
		require.Equal(t, []string{"job.scaled 1h0m0s", "job.health_skipped 1m0s", "job.paused 3h0m0s", "job.reverted",
			"job.health_checked"}, got)
	})
}
