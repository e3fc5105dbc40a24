package browser

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

const migratingService = `
job: JOB
kind: service
command: sleep 1000
resources: {cpus: 0.05, memory: 32MiB}
ready: {after: 0s}
env: {STATUS: "%d", SCHEMA: %s}
files: {migrate: "echo migrating to $SCHEMA; echo status $STATUS >&2; exit $STATUS"}
update: {before: sh migrate}
`

func TestBefore_FailsADeployWithItsLog(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("shop")
	file := func(status int, schema string) string {
		return w.JobFile("shop", fmt.Sprintf(migratingService, status, schema))
	}
	require.Contains(t, w.CLI("plan", file(0, "v1")).Stdout, "first runs update.before as "+job+"--before")
	w.Must("deploy", file(0, "v1"))
	instance := w.AllTasks(job)[0].ID

	failed := w.CLI("deploy", file(3, "v2"))
	require.NotZero(t, failed.Code)
	require.Regexp(t, `(?m)^error: .*status 3`, failed.Stderr)
	shown, explained := w.Must("deploy", "show", job, "2"), w.Must("explain", job)
	for _, text := range []string{shown, explained} {
		require.Regexp(t, `update.before failed: .*status 3.*; no instance was touched`, text)
	}
	for _, text := range []string{failed.Stderr, shown, explained} {
		require.Contains(t, text, "    migrating to v2\n")
		require.Contains(t, text, "    status 3\n")
	}
	require.Len(t, w.AllTasks(job), 1)
	require.Equal(t, instance, w.AllTasks(job)[0].ID)

	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job + "/deploys/2")
	b.AwaitText("migrating to v2")
	b.Open("/ui/jobs/" + job)
	b.AwaitText("sleep 1000")
	require.NotContains(t, b.Text(), "Roll back")
	w.Must("deploy", file(0, "v3"))
	b.Open("/ui/jobs/" + job)
	b.Click("Roll back")
	b.AwaitText("Returns to deploy 1")
	b.AwaitText("env.SCHEMA: v3 → v1")
}
