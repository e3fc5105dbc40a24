package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

func TestLogs_ShowBothStreams(t *testing.T) {
	w := begin(t)
	job := w.job("noisy")
	w.must("deploy", w.file("noisy", "job: JOB\nkind: batch\nresources: {cpus: 0.05, memory: 32MiB}\n"+
		"command: echo Traceback >&2; echo result"))
	requireSplit := func(r result) {
		require.Equal(w, "result\n", r.out)
		require.Equal(w, 1, strings.Count(r.errors, "Traceback\n"), r.errors)
	}
	requireSplit(w.cli("run", job, "--logs"))
	requireSplit(w.cli("logs", job))
	requireSplit(w.cli("logs", "-f", w.lastTask(job).ID))
	objects := w.cli("logs", job, "-o", "json")
	require.Contains(w, objects.errors, `"stream":"stderr"`)
	require.Equal(w, 1, strings.Count(objects.out, "\n"), objects.out)
	require.Contains(w, w.must("logs", job, "--grep", "trace"), "Traceback")
	require.Empty(w, w.must("logs", job, "--grep", "trace", "--stdout"))
	require.Contains(w, w.must("logs", job, "--stdout", "--stderr", "-o", "json"), `"stream":"stderr"`)
}

func TestFlags_AreConsistent(t *testing.T) {
	w := begin(t)
	job := w.job("app")
	w.must("deploy", w.file("app", sleeperJob))
	w.must("scale", job, "2", "--wait")
	require.Contains(w, w.must("status", job), "2/2")
	require.Contains(w, w.must("task", "list", "--team", w.team, "--agent", w.tasks(job)[0].Host), job)
	require.NotContains(w, w.must("task", "list", "--agent", "another"), job)
	require.Contains(w, w.must("event", "list", "--job", job, "--type", "job.*", "--since", "1h"), "scaled")
	require.Empty(w, w.must("event", "list", "--job", job, "--type", "job.*", "--since", "1ms"))
	require.Contains(w, w.must("volume", "list", "--team", w.team), "No volumes")
	require.Contains(w, w.cli("whoami").errors, "perigee token whoami")
	require.Contains(w, w.cli("job", "status", job).errors, "`perigee status`")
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
			w := begin(t)
			libraries := filepath.Join(built.dir, "python-"+name) // where the task's user can read them
			create := boundedCommand(t, "sh", "-ec", `cp -r "$1" $PYTHONPATH; `+script+`; "$0" init --job $2
				echo "env: {PYTHONPATH: $PYTHONPATH}" >>app.yaml; "$0" deploy app.yaml`, built.perigee, python, w.job("app"))
			create.Dir = t.TempDir()
			create.Env = append(program.Environment(w.url), "PYTHONPATH="+libraries, "PATH="+os.Getenv("PATH"))
			out, err := create.CombinedOutput()
			require.NoError(w, err, "%s", out)
			task := w.tasks(w.job("app"))[0]
			resp, err := http.Get(fmt.Sprint("http://127.0.0.1:", task.Ports["http"]))
			require.NoError(w, err)
			resp.Body.Close()
			require.Equal(w, http.StatusOK, resp.StatusCode)
		})
	}
}

func TestDoctor_FindsStoppedServers(t *testing.T) {
	testtier.Require(t, testtier.All)
	requireDocker(t)
	t.Parallel()
	w, engine := beginWithEngine(t, mesostest.AgentOptions{})
	require.NoError(t, engine.Stop())
	defer func() { require.NoError(t, engine.Restart()) }()
	w.must("deploy", "--detach",
		w.file("web", w.onOneAgent(program.NginxImage(t))+"resources: {cpus: 0.05, memory: 64MiB}"))
	t.Log(w.awaitFailure(w.job("web")).Message)
	notZooKeeper := strings.TrimPrefix(w.url, "http://")
	out := w.cli("doctor", "--config", os.DevNull, "--mesos-master", w.cluster.master, "--api-listen", "127.0.0.1:0",
		"--journal-url", "file://"+t.TempDir(), "--announce-zookeeper", "zk://"+notZooKeeper+"/a").out
	require.Contains(t, out, "could not reach its Docker engine")
	require.Contains(t, out, "announce.zookeeper")
}
