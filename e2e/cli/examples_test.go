package cli

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// The job files in examples deploy unchanged, and their tasks do what the files' comments say.
func TestExamples(t *testing.T) {
	t.Parallel()
	// Tasks run as other users, who may not be able to read the checkout, so the files are deployed from a copy.
	checkout, err := os.MkdirTemp(e2e.Built.Dir, "checkout")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(checkout, 0o755))
	examples, root := filepath.Join(checkout, "examples"), filepath.Dir(e2e.Built.Examples)
	require.NoError(t, os.CopyFS(examples, os.DirFS(e2e.Built.Examples)))

	// deploy deploys a file of the examples, and removes its jobs when the test ends.
	deploy := func(w *e2e.World, file string, jobs []string, flags ...string) {
		w.Helper()
		w.Must(append([]string{"deploy", "--yes", filepath.Join(examples, file)}, flags...)...)
		for _, job := range jobs {
			w.Cleanup(func() { w.Must("job", "remove", "--yes", job) })
		}
	}

	t.Run("Services", func(t *testing.T) {
		w := e2e.Begin(t)
		testenv.Require(t,
			program.PEX(root, "examples/hello", "hello.__main__", filepath.Join(checkout, "build/examples/hello.pex")))
		const hello, shop = "web/devel/hello", "web/demo/shop"
		deploy(w, "hello.yaml", []string{hello})
		requireGreetings(w, hello, 2, 1)
		deploy(w, "shell.yaml", nil) // the same job, without a PEX
		w.AwaitLine(w.StartCommand("logs", "--follow", hello+"/1"), "hello from instance 1 on ")

		deploy(w, "rolling.yaml", []string{shop})
		requireGreetings(w, shop, 4, 1)
		deploy(w, "rolling.yaml", nil, "--set", "release=2")
		requireGreetings(w, shop, 4, 2)
	})

	t.Run("Runs", func(t *testing.T) {
		w := e2e.Begin(t)
		deploy(w, "sum.yaml", []string{"web/devel/sum"})
		require.Equal(t, "the sum of 1 to 1000 is 500500\n",
			w.Must("run", "web/devel/sum", "--param", "to=1000", "--logs"))
		deploy(w, "sizes.yaml", []string{"ml/devel/train"})
		w.Must("run", "ml/devel/train", "--each", filepath.Join(examples, "sizes.csv"), "--wait")
		require.Regexp(t, `(?s)model=ranking +cpus=0.5,memory=256MiB.*model=churn +cpus=0.25\s`,
			w.Must("run", "list", "ml/devel/train"))
		deploy(w, "tick.yaml", []string{"web/devel/tick"})
		var r e2e.Result
		w.Await("web/devel/tick", "no scheduled run is active", func() bool {
			r = w.CLI("run", "web/devel/tick", "--logs")
			return !strings.Contains(r.Stderr, "overlap policy is forbid")
		})
		require.Regexp(t, `^tick of \S+ on \S+ at `, r.Stdout, r.Stderr)
	})

	t.Run("Sidecar", func(t *testing.T) {
		w := e2e.Begin(t)
		const clock = "web/devel/clock"
		deploy(w, "sidecar.yaml", []string{clock})
		w.AwaitLine(w.StartCommand("logs", "--follow", "--process", "ticker", clock), "tick")
		require.Regexp(t, `the ticker says \d\d:\d\d:\d\d`,
			w.AwaitLine(w.StartCommand("logs", "--follow", clock), "the ticker says "))
	})

	t.Run("WorkerTemplate", func(t *testing.T) {
		w := e2e.Begin(t)
		pex := filepath.Join(t.TempDir(), "worker.pex")
		testenv.Require(t, program.PEX(root, "e2e/testdata/worker", "worker.__main__", pex))
		content, err := os.ReadFile(pex)
		require.NoError(t, err)
		builds := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, ".sha256") {
				fmt.Fprintf(w, "%x\n", sha256.Sum256(content))
				return
			}
			w.Write(content)
		}))
		t.Cleanup(builds.Close)
		deploy(w, "worker-template/workers.yaml",
			[]string{"pipeline/devel/ingest", "pipeline/devel/enrich", "pipeline/devel/archive"},
			"--stage", "devel", "--set", "githash=9f86d08", "--set", "builds="+builds.URL)
		for name, want := range map[string]string{
			"ingest":  "topic=pings group=pipeline-devel bucket=None geoip=False",
			"enrich":  "topic=enrich group=pipeline-devel bucket=None geoip=True",
			"archive": "topic=None group=None bucket=archive-devel geoip=False",
		} {
			require.Contains(t, w.AwaitLine(w.StartCommand("logs", "--follow", "pipeline/devel/"+name), "topic="), want)
		}
	})
}

// requireGreetings checks that a service of examples/hello has so many endpoints, and that each responds from a deploy.
func requireGreetings(w *e2e.World, job string, instances, deploy int) {
	w.Helper()
	found, err := w.Endpoints(w.Ctx, job)
	require.NoError(w, err)
	require.Len(w, found.Endpoints, instances)
	for _, e := range found.Endpoints {
		resp, err := http.Get(fmt.Sprintf("http://%s:%d", e.Host, e.Ports["http"]))
		require.NoError(w, err)
		page, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		require.NoError(w, err)
		want := fmt.Sprintf(`^hello from instance %d of %s on port %d, attempt \d+ of deploy %d\n$`,
			e.Instance, job, e.Ports["http"], deploy)
		require.Regexp(w, want, string(page))
	}
}
