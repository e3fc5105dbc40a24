package browser

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

// A failed build and a crash-looping sidecar appear in every overview, and the build disappears after its rerun.
func TestUI_ShowsWhatNeedsAttention(t *testing.T) {
	w := e2e.StartRacks(t)
	tests, shop := w.JobName("tests"), w.JobName("shop")
	const testsFile = "job: JOB\nkind: batch\nparameters: {test: {}}\nresources: {cpus: 0.1, memory: 32MiB}\ncommand: "
	w.Must("deploy", w.JobFile("tests", testsFile+"test $PARAM_TEST != login\n"))
	w.Must("deploy", w.JobFile("shop", `
job: JOB
kind: service
command: exec sleep 1000
ready: {after: 0s}
resources: {cpus: 0.1, memory: 32MiB}
sidecars: [{name: shipper, command: exit 1}]
`))
	build := w.CLI("run", tests, "--each", "test="+w.JobFile("list", "login\ncart\nsearch\n"), "--group", "b1",
		"--wait")
	require.Contains(t, build.Stderr, "1 of 3 runs")

	require.Contains(t, w.GetJob(tests).Attention[0].Message, "1 run of b1 failed: test=login")
	failure := w.GetJob(tests).Attention[0].Headline()
	for _, args := range [][]string{{"status"}, {"status", "--cluster"}, {"status", tests}, {"job", "list", "--attention"}} {
		require.Contains(t, w.Must(args...), failure, args)
	}
	b := chromium.NewTab(t, w.URL)
	buildCause := strings.ReplaceAll(failure, "`", "")
	for _, path := range []string{"/ui", "/ui/jobs?state=attention", "/ui/jobs/" + tests} {
		b.Open(path)
		b.AwaitText(buildCause)
	}
	require.Regexp(t, `(?s)Last failures.*test=login`, b.Text())
	b.Open("/ui/jobs/" + tests + "/runs?group=b1")
	b.AwaitText("1 failed")
	require.Regexp(t, `(?s)test=login.*test=search.*test=cart`, b.Text())
	require.Equal(t, 2, b.Count(".outcomes .bad, .grid .bad"))
	for _, path := range []string{"/ui", "/ui/jobs/" + shop} {
		w.Await(shop, path+" shows the sidecar", func() bool {
			b.Open(path)
			return strings.Contains(b.Text(), "Sidecar shipper")
		})
	}

	w.Await(shop, "the degraded service comes before the failed build", func() bool {
		b.Open("/ui")
		order := `(?s)1 degraded.*1 with a failed run.*Sidecar shipper.*` + regexp.QuoteMeta(buildCause)
		return regexp.MustCompile(order).MatchString(b.Text())
	})

	w.Must("deploy", w.JobFile("tests", testsFile+"exit 0\n"))
	w.Must("rerun", tests, "--group", "b1", "--wait")
	require.NotContains(t, w.Must("status"), failure)
	require.Regexp(t, `batch +succeeded`, w.Must("job", "list", tests))
}
