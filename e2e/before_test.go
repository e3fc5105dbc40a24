package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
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
	w := begin(t)
	job := w.job("shop")
	file := func(status int, schema string) string {
		return w.file("shop", fmt.Sprintf(migratingService, status, schema))
	}
	require.Contains(t, w.cli("plan", file(0, "v1")).out, "first runs update.before as "+job+"--before")
	w.must("deploy", file(0, "v1"))
	instance := w.tasks(job)[0].ID

	failed := w.cli("deploy", file(3, "v2"))
	require.NotZero(t, failed.code)
	for _, text := range []string{failed.errors, w.must("deploy", "show", job, "2"), w.must("explain", job)} {
		require.Regexp(t, `update.before failed: .*status 3.*; no instance was touched`, text)
		require.Contains(t, text, "    migrating to v2\n")
		require.Contains(t, text, "    status 3\n")
	}
	require.Len(t, w.tasks(job), 1)
	require.Equal(t, instance, w.tasks(job)[0].ID)

	b := browse(t, w.url)
	b.open("/ui/jobs/" + job + "/deploys/2")
	b.awaitText("migrating to v2")
	b.open("/ui/jobs/" + job)
	b.awaitText("sleep 1000")
	require.NotContains(t, b.text(), "Roll back")
	w.must("deploy", file(0, "v3"))
	b.open("/ui/jobs/" + job)
	b.click("Roll back")
	b.awaitText("Returns to deploy 1")
	b.awaitText("env.SCHEMA: v3 → v1")
}
