package short

import (
	"flag"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

var pexDir = flag.String("pex", "", "absolute path of the directory that testdata/build-pex has filled")

// BenchmarkPEX times a program that imports NumPy, SciPy and pandas, from the request for a run to the first line of
// its main. It compares PEX files that the agent has run before with a virtual environment that is installed on the
// agent. The goal is a ratio of 1.2.
func BenchmarkPEX(b *testing.B) {
	if *pexDir == "" {
		b.Skip("needs PEX files: run testdata/build-pex DIR, and pass -args -pex DIR")
	}
	s := startWithOneAgent(b)
	jobs := map[string]batchJob{"installed": s.deployBatch("installed",
		api.Spec{Command: filepath.Join(*pexDir, "venv/bin/python") + " -c 'import app; app.main()'"})}
	pexes := []string{"default", "venv"}
	for _, name := range pexes {
		content, err := os.ReadFile(filepath.Join(*pexDir, name+".pex"))
		require.NoError(b, err)
		pex := serve(b, "app.pex", content)
		pex.Copy = new(false)
		jobs[name] = s.deployBatch(name,
			api.Spec{Command: "./app.pex", Artifacts: []api.Artifact{pex}})
	}
	for name, job := range jobs {
		b.Logf("first start of %s: %v", name, job.timeToMain())
	}
	syscall.Sync()
	for _, job := range jobs {
		job.timeToMain() // pex compiles some of its own code only now
	}
	took := samples{}
	for b.Loop() {
		for name, job := range jobs {
			took.add(name, job.timeToMain())
		}
	}
	took.report(b)
	for _, name := range pexes {
		b.ReportMetric(took.median(name)/took.median("installed"), name+"-ratio")
	}
}

// timeToMain starts a run, and returns how long after the request its main began.
func (j batchJob) timeToMain() (took time.Duration) {
	for id, requestedAt := range j.run(1, 0).requestedAt {
		run, err := j.Client.Run(j.Context(), j.key, id)
		require.NoError(j, err)
		began, err := strconv.ParseInt(run.Values["main"], 10, 64)
		require.NoError(j, err)
		took = time.Unix(0, began).Sub(requestedAt)
	}
	return took
}
