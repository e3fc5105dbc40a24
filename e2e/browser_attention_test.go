package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A failed build and a crash-looping sidecar appear in every overview, and the build disappears after its rerun.
func TestUI_ShowsWhatNeedsAttention(t *testing.T) {
	w := startRacks(t)
	tests, shop := w.job("tests"), w.job("shop")
	const testsFile = "job: JOB\nkind: batch\nparameters: {test: {}}\nresources: {cpus: 0.1, memory: 32MiB}\ncommand: "
	w.must("deploy", w.file("tests", testsFile+"test $PARAM_TEST != login\n"))
	w.must("deploy", w.file("shop", `
job: JOB
kind: service
command: exec sleep 1000
ready: {after: 0s}
resources: {cpus: 0.1, memory: 32MiB}
sidecars: [{name: shipper, command: exit 1}]
`))
	build := w.cli("run", tests, "--each", "test="+w.file("list", "login\ncart\nsearch\n"), "--group", "b1", "--wait")
	require.Contains(t, build.errors, "1 of 3 runs")

	const failure, crashLoop = "1 run of b1 failed: test=login", "sidecar shipper is crash-looping"
	for _, args := range [][]string{{"status"}, {"status", "--cluster"}, {"status", tests}, {"jobs", "--attention"}} {
		require.Contains(t, w.must(args...), failure, args)
	}
	b := browse(t, w.url)
	for _, path := range []string{"/ui", "/ui/jobs?state=attention", "/ui/jobs/" + tests} {
		b.open(path)
		b.awaitText(failure)
	}
	require.Regexp(t, `(?s)Last failures.*test=login`, b.text())
	b.open("/ui/jobs/" + tests + "/runs?group=b1")
	b.awaitText("1 failed")
	require.Regexp(t, `(?s)test=login.*test=search.*test=cart`, b.text())
	require.Equal(t, 2, b.count(".outcomes .bad, .grid .bad"))
	for _, path := range []string{"/ui", "/ui/jobs/" + shop} {
		w.await(shop, path+" shows the sidecar", func() bool {
			b.open(path)
			return strings.Contains(b.text(), crashLoop)
		})
	}

	w.must("deploy", w.file("tests", testsFile+"exit 0\n"))
	w.must("rerun", tests, "--group", "b1", "--wait")
	require.NotContains(t, w.must("status"), failure)
	require.Regexp(t, `batch +succeeded`, w.must("jobs", tests))
}
