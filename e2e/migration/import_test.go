package migration

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/migrate/aurora/auroratest"
)

// TestImport_JobsOfAuroraRun imports jobs from a stand-in for Aurora, and runs them without a change.
func TestImport_JobsOfAuroraRun(t *testing.T) {
	testenv.Program(t, testenv.Python)
	w := e2e.Begin(t)
	process, soon := auroratest.Process, auroratest.Object{
		"updateGroupSize": 2, "minWaitInInstanceRunningMs": 100, "rollbackOnFailure": true,
	}
	const role = "nobody" // every agent has this user
	aurora := auroratest.Serve(t,
		auroratest.Job{Role: role, Environment: "prod", Name: "WebServer", Service: true, Instances: 2, Update: soon,
			Ports: []string{"health", "http"}, Order: [][]string{{"page", "serve", "note"}},
			Processes: []auroratest.Object{
				process("note", "echo {{thermos.ports[http]}} > port"),
				process("page", "\n  mkdir health\n  echo page of {{mesos.instance}} > health/index.html\n"),
				process("serve",
					"python3 -m http.server {{thermos.ports[http]}} & python3 -m http.server "+
						"{{thermos.ports[health]}}")}},
		auroratest.Job{Role: role, Environment: "prod", Name: "with_proxy", Service: true, Update: soon,
			Processes: []auroratest.Object{
				process("beat", "echo beating > beat; sleep 1000", "daemon", true, "ephemeral", true),
				process("main", "until [[ -s beat ]]; do sleep 0.1; done; echo main found it $(< beat); sleep 1000",
					"daemon", true),
				process("prepare", "touch page")}},
		auroratest.Job{
			Role:        role,
			Environment: "prod",
			Name:        "nightly",
			Cron:        "0 3 1 1 *",
			Processes:   []auroratest.Object{process("report", "echo report of '{{mesos.instance}}'")},
		},
		auroratest.Job{Role: role, Environment: "prod", Name: "train", Order: [][]string{{"fetch", "clean", "train"}},
			Processes: []auroratest.Object{
				process("save", "cat steps", "final", true),
				process("train", "echo train >> steps; cat steps"),
				process("clean", "echo clean >> steps"),
				process("fetch", "test -e tried && echo fetch >> steps || { : > tried; exit 1; }", "max_failures", 2,
					"min_duration", 0)}},
	)
	dir := filepath.Join(t.TempDir(), "jobs")
	require.Contains(t, w.Must("import", "aurora", aurora.URL, "--jobs", w.Team+"/test", "--dir", dir),
		"Wrote 4 job files")
	files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	require.NoError(t, err)
	w.Must(append([]string{"validate"}, files...)...)
	defer func() {
		if t.Failed() {
			report, _ := os.ReadFile(filepath.Join(dir, "REPORT.md"))
			t.Logf("%s", report)
		}
	}()

	for _, file := range files {
		w.Must("deploy", file)
	}
	w.AwaitReady(w.JobName("web-server"), 2)
	require.Contains(t, w.Must("run", w.JobName("nightly"), "--logs"), "report of 0\n")
	require.Contains(t, w.Must("run", w.JobName("train"), "--logs"), "fetch\nclean\ntrain\n")
	require.Contains(t, w.Must("logs", w.JobName("train"), "--process", "save"), "fetch\nclean\ntrain\n")
	require.Contains(t, w.Must("logs", w.JobName("with-proxy")), "main found it beating\n")
}
