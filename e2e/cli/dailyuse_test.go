package cli

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

func TestLogs_ShowBothStreams(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("noisy")
	w.Must("deploy", w.JobFile("noisy", "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"+
		"command: echo Traceback >&2; echo result"))
	requireSplit := func(r e2e.Result) {
		require.Equal(w, "result\n", r.Stdout)
		require.Equal(w, 1, strings.Count(r.Stderr, "Traceback\n"), r.Stderr)
	}
	requireSplit(w.CLI("run", job, "--logs"))
	requireSplit(w.CLI("logs", job))
	requireSplit(w.CLI("logs", "-f", w.LastTask(job).ID))
	objects := w.CLI("logs", job, "-o", "json")
	require.Contains(w, objects.Stderr, `"stream":"stderr"`)
	require.Equal(w, 1, strings.Count(objects.Stdout, "\n"), objects.Stdout)
	require.Contains(w, w.Must("logs", job, "--grep", "trace"), "Traceback")
	require.Empty(w, w.Must("logs", job, "--grep", "trace", "--stdout"))
	require.Contains(w, w.Must("logs", job, "--stdout", "--stderr", "-o", "json"), `"stream":"stderr"`)
}

func TestInit_SkeletonsRespond(t *testing.T) {
	testtier.Require(t, testtier.All)
	python := testenv.ImageFile(t, "/usr/lib/python3/dist-packages/django") + "/.."
	for name, script := range map[string]string{
		"django": "/usr/bin/python3 -m django startproject shop .",
		"flask":  `printf 'from flask import Flask\napp = Flask(__name__)\napp.get("/")(lambda: "hi")\n' >app.py`,
		"node": `echo '{"scripts": {"start": "node src/web.js"}}' >package.json; mkdir src; : >eslint.config.js
			echo 'require("http").createServer((_, r) => r.end()).listen(process.env.PORT)' >src/web.js`,
		"go": `echo 'module web' >go.mod; : >release.sh; echo 'package main; import ("net/http"; "os")
func main() { http.ListenAndServe(":"+os.Getenv("PORT"), http.FileServer(http.Dir("tmp"))) }' >main.go`,
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := exec.LookPath("node"); name == "node" && err != nil {
				t.Skip("this machine has no Node.js")
			}
			w := e2e.Begin(t)
			libraries := filepath.Join(e2e.Built.Dir, "python-"+name) // where the task's user can read them
			create := e2e.BoundedCommand(t, "sh", "-ec", `cp -r "$1" $PYTHONPATH; `+script+`; "$0" init --job $2
				echo "env: {PYTHONPATH: $PYTHONPATH}" >>app.yaml; "$0" deploy app.yaml`, e2e.Built.Perigee, python, w.JobName("app"))
			create.Dir = t.TempDir()
			create.Env = append(program.Environment(w.URL), "PYTHONPATH="+libraries, "PATH="+os.Getenv("PATH"))
			out, err := create.CombinedOutput()
			require.NoError(w, err, "%s", out)
			task := w.AllTasks(w.JobName("app"))[0]
			resp, err := http.Get(fmt.Sprint("http://127.0.0.1:", task.Ports["http"]))
			require.NoError(w, err)
			resp.Body.Close()
			require.Equal(w, http.StatusOK, resp.StatusCode)
		})
	}
}

func TestDoctor_FindsStoppedServers(t *testing.T) {
	testtier.Require(t, testtier.All)
	e2e.RequireDocker(t)
	t.Parallel()
	w, engine := e2e.BeginWithEngine(t, mesostest.AgentOptions{})
	require.NoError(t, engine.Stop())
	defer func() { require.NoError(t, engine.Restart()) }()
	w.Must("deploy", "--detach",
		w.JobFile("web", w.OnOneAgent(program.NginxImage(t))+"resources: {cpus: 0.05, memory: 64MiB}"))
	t.Log(w.AwaitFailure(w.JobName("web")).Message)
	notZooKeeper := strings.TrimPrefix(w.URL, "http://")
	out := w.CLI("doctor", "--config", os.DevNull, "--mesos-master", w.Cluster.Master, "--api-listen", "127.0.0.1:0",
		"--journal-url", "file://"+t.TempDir(), "--announce-zookeeper", "zk://"+notZooKeeper+"/a").Stdout
	require.Contains(t, out, "could not reach its Docker engine")
	require.Contains(t, out, "announce.zookeeper")
}
