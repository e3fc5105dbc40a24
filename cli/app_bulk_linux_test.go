package cli_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

const oneCanary = "{strategy: canary, deadline: 60s, steps: [{instances: 1, manual: true}]}"

func TestPatterns_ChangeSeveralJobs(t *testing.T) { bubble.Run(t, testPatterns_ChangeSeveralJobs) }
func testPatterns_ChangeSeveralJobs(t *testing.T) {
	w := begin(t)
	for _, name := range []string{"w-a", "w-b", "w-c", "api"} {
		w.must("deploy", w.jobFile(name, service))
	}
	const workers = "*/test/w-*"
	unconfirmed := w.run("pause", workers)
	require.Equal(t, 2, unconfirmed.code)
	require.Regexp(t, `(?s)w-a.*w-b.*w-c.*Pause 3 jobs\?.*--yes`, unconfirmed.stderr)
	for pattern, code := range map[string]int{"shop/prod/*": 4, "shop/*": 2, "shop/test/[": 2, "shop/test/typo": 4} {
		require.Equal(t, code, w.run("pause", "--yes", workers, pattern).code, pattern)
	}
	require.Contains(t, w.run("workflow", "pause", "--yes", workers).stderr, "w-a (not a workflow)")
	require.False(t, w.job("shop/test/w-a").Paused)

	require.Equal(t, 3, strings.Count(w.must("pause", "--yes", workers, "shop/test/w-a"), "is paused"))
	require.False(t, w.job("shop/test/api").Paused)
	require.Equal(t, 5, w.run("bounce", "--yes", workers).code)
	w.must("resume", "--yes", "shop/test/w-[ab]")
	require.Contains(t, w.must("resume", "shop/test/w-[ab]"), "Nothing to do.")

	w.must("deploy", "--detach", w.jobFile("w-a", version("v2", oneCanary)))
	require.Contains(t, w.run("pause", "--yes", workers).stderr, "choose what to pause")
	bounced := w.run("bounce", "--yes", workers)
	require.Equal(t, 5, bounced.code)
	require.Contains(t, bounced.stdout, "Deploy 2 of shop/test/w-b succeeded")
	require.Regexp(t, `(?s)left out: shop/test/w-c \(paused\).*1 of 2 jobs: shop/test/w-a`, bounced.stderr)

	var results []struct {
		Status int `json:"exit_status"`
		Result api.Deploy
	}
	require.NoError(t, json.Unmarshal([]byte(w.run("bounce", "-y", "-o", "json", workers).stdout), &results))
	require.Equal(t, 5, results[0].Status)
	require.Equal(t, api.DeploySucceeded, results[1].Result.State)
}

func TestPatterns_BounceEightAtATime(t *testing.T) { bubble.Run(t, testPatterns_BounceEightAtATime) }
func testPatterns_BounceEightAtATime(t *testing.T) {
	w := begin(t)
	for _, name := range strings.Split("abcdefghi", "") {
		w.must("deploy", w.jobFile(name, service+"ready: {after: 5s}\n"))
	}
	r := w.run("bounce", "--yes", "--timeout", "1s", "shop/*/*")
	require.Equal(t, 124, r.code, r.stderr)
	require.Equal(t, 8, strings.Count(r.stderr, "may continue"))
	require.EqualValues(t, 1, w.job("shop/test/i").Deploy)
}

func TestBuilds_FollowTheTasks(t *testing.T) { bubble.Run(t, testBuilds_FollowTheTasks) }
func testBuilds_FollowTheTasks(t *testing.T) {
	w := begin(t)
	const job = "shop/test/app"
	deploy := func(n, hash, update string, flags ...string) {
		file := w.jobFile("app", service+"env: {N: "+n+"}\nupdate: "+update+"\n")
		w.must(append(flags, "deploy", file, "--link", "commit=https://git/"+hash)...)
	}
	requireBuilds := func(want string) {
		t.Helper()
		w.awaitReady(job, 4)
		require.Regexp(t, "  "+want+` +(-|deploy 2 waits to be promoted: .*)\n`, w.must("job", "list"))
	}
	deploy("a", "4be1c0f", allAtOnce)
	deploy("b", "9f86d08", oneCanary, "--detach=true")
	w.awaitPhase(job, 2, api.PhasePromotion, 1)
	requireBuilds(`9f86d08 \(1\), 4be1c0f \(3\)`)
	for _, words := range []string{"4be1c", "app 9F86D08", "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b"} {
		require.Regexp(t, `job +shop/test/app .*build: `, w.must("find", words))
	}
	w.must("promote", job, "--full")
	w.awaitDeployEnd(job, 2, api.DeploySucceeded)
	requireBuilds("9f86d08")
	w.must("rollback", job, "--yes")
	w.must("bounce", job)
	requireBuilds("4be1c0f")
	require.NotContains(t, w.must("find", "9f86d08"), "build: ")
}

func (w *world) metrics() string {
	resp, err := http.Get(w.Base() + "/metrics")
	require.NoError(w, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(w, err)
	return string(text)
}

func TestStatus_ReportsGroups(t *testing.T) { bubble.Run(t, testStatus_ReportsGroups) }
func testStatus_ReportsGroups(t *testing.T) {
	w := begin(t)
	const alert = `perigee_job_trouble{job="shop/test/new",reason="recent_deploy_failure"`
	old := w.jobFile("app", version("v1", allAtOnce))
	w.must("deploy", old)
	w.must("deploy", "--detach",
		w.jobFile("new", oversized(version("v2", allAtOnce))), w.jobFile("app", version("v2", allAtOnce)))
	id := w.job("shop/test/app").DeployGroup.ID
	require.Contains(t, w.must("status", "shop/test/app"), "deploy group "+id+" will deploy this job")

	bubble.Advance(2 * time.Minute)
	require.Equal(t, 4, w.run("status", "shop/test/new").code)
	require.NotContains(t, w.must("status", "shop/test/app"), id)
	w.must("scale", "shop/test/app", "3")
	w.must("deploy", w.jobFile("unrelated", service))
	require.Regexp(t, `failed change.*\n.*shop/test/new.*\n.*\n  \$ perigee deploy-group show `+id, w.must("status"))
	require.Contains(t, w.metrics(), alert)

	w.must("deploy", old)
	require.NotContains(t, w.must("status"), "NEEDS ATTENTION")
	require.NotContains(t, w.metrics(), alert)

	require.Equal(t, 11, w.run("deploy", w.jobFile("app", oversized(version("v3", allAtOnce)))).code)
	require.Contains(t, w.must("status"), "failed change")
	w.must("deploy", old)
	require.NotContains(t, w.must("status"), "NEEDS ATTENTION", "an unchanged spec resolves a rollback")
}
