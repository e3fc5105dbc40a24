package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestDeploy_NeverFits(t *testing.T) { bubble.Run(t, testDeploy_NeverFits) }
func testDeploy_NeverFits(t *testing.T) {
	w := begin(t)
	job := "shop/test/big"
	r := w.run("deploy", "--detach", w.jobFile("big", oversized(service)))
	require.Zero(t, r.code, r.stderr)
	require.Contains(t, r.stderr, "the only known agent cannot run this")
	bubble.Eventually(t, "the reason is reported", func() bool {
		return strings.Contains(w.must("explain", job), "cpus")
	})
	require.Contains(t, w.must("status", job), "needs 1000.01 with its executor")
	require.Contains(t, w.must("job", "list", "--team", "shop"), "No agent is large enough")

	job = "shop/test/elsewhere"
	r = w.run("deploy", "--detach", w.jobFile("elsewhere", service+`constraints: ["rack in (nowhere)"]`))
	require.Contains(t, r.stderr, "the only known agent cannot run this")
	bubble.Eventually(t, "the reason is reported", func() bool {
		return strings.Contains(w.must("explain", job), "constraint")
	})
}

func TestDeploy_InvalidJobFile(t *testing.T) { bubble.Run(t, testDeploy_InvalidJobFile) }
func testDeploy_InvalidJobFile(t *testing.T) {
	w := begin(t)
	file := w.jobFile("web", strings.Replace(service, "resources:", "resorces:", 1))
	for _, command := range []string{"validate", "deploy"} {
		r := w.run(command, file)
		require.Equal(t, 3, r.code, command)
		require.Contains(t, r.stderr, file+":", command)
		require.Contains(t, r.stderr, `did you mean "resources"`, command)
	}
	bad := w.jobFile("tick", "job: JOB\nkind: cron\ncommand: x\nresources: {cpus: 1, memory: 1MiB}\n"+
		"schedule: {cron: '61 * * * *', zone: Europe/Berln}\n")
	r := w.run("deploy", bad)
	require.Equal(t, 3, r.code)
	require.Contains(t, r.stderr, "schedule.cron")
	require.Contains(t, r.stderr, `did you mean "Europe/Berlin"`)
	require.Contains(t, w.must("job", "list", "--team", "shop"), "No matching jobs")
	require.Contains(t, w.must("validate", w.jobFile("web", service)), "is valid")
}
