package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestDeployThatWaits_SaysSoInEveryView(t *testing.T) {
	bubble.Run(t, testDeployThatWaitsSaysSoInEveryView)
}
func testDeployThatWaitsSaysSoInEveryView(t *testing.T) {
	const job = "shop/test/web"
	w := begin(t)
	w.must("deploy", w.jobFile("web", service))
	canary := service + "env: {V: '2'}\nupdate: {strategy: canary, steps: [{instances: 1, manual: true}]}\n"
	w.must("deploy", w.jobFile("web", canary), "--detach")
	bubble.Eventually(t, "the canary is ready", func() bool {
		return w.deploy(job, 2).Rollout.Phase == api.PhasePromotion
	})
	requireEverywhere := func(state string) {
		for _, view := range []string{
			"status", "status --cluster", "job list", "status " + job, "explain " + job, "deploy list " + job,
			"deploy show " + job,
		} {
			require.Contains(t, w.must(strings.Fields(view)...), state, view)
		}
	}
	requireEverywhere("waiting for promotion")
	w.must("pause", job, "--deploy")
	requireEverywhere("paused")
}

func TestStatus_ShowsAFailedGroupWithItsJob(t *testing.T) {
	bubble.Run(t, testStatusShowsAFailedGroupWithItsJob)
}
func testStatusShowsAFailedGroupWithItsJob(t *testing.T) {
	w := begin(t)
	w.must("deploy", w.jobFile("web", service), w.jobFile("api", service))
	r := w.run("deploy", w.jobFile("web", oversized(service)+"update: {deadline: 10s}\n"),
		w.jobFile("api", service+"env: {V: '2'}\n"))
	require.Equal(t, exit.RolledBack, r.code, r.stderr)
	text := w.must("status")
	require.True(t, strings.HasPrefix(text, "1 with a failed change\n"), text)
	require.NotContains(t, text, "\ndeploy group")
	require.Equal(t, 1, strings.Count(text, "$ perigee"), text)
}

func TestOutputs_OfAJobAreThoseOfItsLatestRun(t *testing.T) {
	bubble.Run(t, testOutputsOfAJobAreThoseOfItsLatestRun)
}
func testOutputsOfAJobAreThoseOfItsLatestRun(t *testing.T) {
	const job = "shop/test/load"
	w := begin(t)
	w.must("deploy", w.jobFile("load", batchJob))
	w.must("run", job, "--count", "3")
	bubble.Eventually(t, "the runs start", func() bool { return w.job(job).Tasks.Running == 3 })
	require.Contains(t, w.run("output", "list", job).stderr, "no run of shop/test/load has ended yet")
	runs, err := w.Runs(t.Context(), job, client.RunFilter{})
	require.NoError(t, err)
	for _, r := range runs.Items[1:] {
		w.must("kill", job+"/"+r.ID, "--yes")
	}
	bubble.Eventually(t, "two runs end", func() bool { return w.job(job).Tasks == api.Counts{Running: 1} })
	download := w.run("output", "download", job, "--all", "--to", "-")
	require.Contains(t, download.stderr, runs.Items[1].ID+" is the latest run")
}
