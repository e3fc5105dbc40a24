package e2e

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

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// The job files in examples deploy unchanged, and their tasks do what the files' comments say.
func TestExamples(t *testing.T) {
	t.Parallel()
	// Tasks run as nobody, who may not be able to read the checkout, so the files are deployed from a copy.
	checkout, err := os.MkdirTemp(built.dir, "checkout")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(checkout, 0o755))
	examples, root := filepath.Join(checkout, "examples"), filepath.Dir(built.examples)
	require.NoError(t, os.CopyFS(examples, os.DirFS(built.examples)))

	// deploy deploys a file of the examples, and removes its jobs when the test ends.
	deploy := func(w *world, file string, jobs []string, flags ...string) {
		w.Helper()
		w.must(append([]string{"deploy", "--yes", filepath.Join(examples, file)}, flags...)...)
		for _, job := range jobs {
			w.Cleanup(func() { w.must("remove", "--yes", job) })
		}
	}

	t.Run("Services", func(t *testing.T) {
		w := begin(t)
		testenv.Require(t,
			program.PEX(root, "examples/hello", "hello.__main__", filepath.Join(checkout, "build/examples/hello.pex")))
		const hello, shop = "web/devel/hello", "web/demo/shop"
		deploy(w, "hello.yaml", []string{hello})
		w.requireGreetings(hello, 2, 1)
		deploy(w, "shell.yaml", nil) // the same job, without a PEX
		w.awaitLine(w.startCommand("logs", "--follow", hello+"/1"), "hello from instance 1 on ")

		deploy(w, "rolling.yaml", []string{shop})
		w.requireGreetings(shop, 4, 1)
		deploy(w, "rolling.yaml", nil, "--set", "release=2")
		w.requireGreetings(shop, 4, 2)
	})

	t.Run("Runs", func(t *testing.T) {
		w := begin(t)
		deploy(w, "sum.yaml", []string{"web/devel/sum"})
		require.Equal(t, "the sum of 1 to 1000 is 500500\n",
			w.must("run", "web/devel/sum", "--param", "to=1000", "--logs"))
		deploy(w, "sizes.yaml", []string{"ml/devel/train"})
		w.must("run", "ml/devel/train", "--each", filepath.Join(examples, "sizes.csv"), "--wait")
		require.Regexp(t, `(?s)model=ranking +cpus=0.5,memory=256MiB.*model=churn +cpus=0.25\s`,
			w.must("run", "list", "ml/devel/train"))
		deploy(w, "tick.yaml", []string{"web/devel/tick"})
		var r result
		w.await("web/devel/tick", "no scheduled run is active", func() bool {
			r = w.cli("run", "web/devel/tick", "--logs")
			return !strings.Contains(r.errors, "overlap policy is forbid")
		})
		require.Regexp(t, `^tick of \S+ on \S+ at `, r.out, r.errors)
	})

	t.Run("Sidecar", func(t *testing.T) {
		w := begin(t)
		const clock = "web/devel/clock"
		deploy(w, "sidecar.yaml", []string{clock})
		w.awaitLine(w.startCommand("logs", "--follow", "--process", "ticker", clock), "tick")
		require.Regexp(t, `the ticker says \d\d:\d\d:\d\d`,
			w.awaitLine(w.startCommand("logs", "--follow", clock), "the ticker says "))
	})

	t.Run("WorkerTemplate", func(t *testing.T) {
		w := begin(t)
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
			require.Contains(t, w.awaitLine(w.startCommand("logs", "--follow", "pipeline/devel/"+name), "topic="), want)
		}
	})
}

// requireGreetings checks that a service of examples/hello has so many endpoints, and that each responds from a deploy.
func (w *world) requireGreetings(job string, instances, deploy int) {
	w.Helper()
	found, err := w.Endpoints(w.ctx, job)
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
