package migration

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// singularityDeploy is a script as people write them for Singularity: it makes sure that the request exists, deploys,
// and waits for the result.
const singularityDeploy = `#!/bin/bash
# usage: deploy REQUEST DEPLOY COMMAND
set -eu
api=$SINGULARITY/singularity/api request=$1 deploy=$2 command=$3
post() { curl -sS -f --show-error -X POST -H 'Content-Type: application/json' -d @- "$api/$1?user=jenkins"; }

if ! curl -s -f -o /dev/null "$api/requests/request/$request"; then
  post requests <<JSON >/dev/null
{"id": "$request", "requestType": "SERVICE", "instances": 2, "owners": ["shop@example.com"], "rackSensitive": false, "loadBalanced": false}
JSON
fi
post deploys <<JSON >/dev/null
{"deploy": {
  "requestId": "$request", "id": "$deploy",
  "command": "$command",
  "resources": {"cpus": 0.1, "memoryMb": 32, "numPorts": 1},
  "env": {"GREETING": "hello"},
  "healthcheck": {"uri": "/", "startupTimeoutSeconds": 20}
}, "message": "build $deploy"}
JSON

while true; do
  state=$(curl -sS -f "$api/history/request/$request/deploy/$deploy" |
    python3 -c 'import json, sys; print((json.load(sys.stdin).get("deployResult") or {}).get("deployState", ""))')
  case $state in
    SUCCEEDED) echo "$request: $deploy is deployed"; exit 0 ;;
    "") sleep 0.2 ;;
    *) echo "$request: $deploy is $state" >&2; exit 1 ;;
  esac
done
`

func TestSingularity_AScriptDeploysAsBefore(t *testing.T) {
	testenv.Program(t, "curl")
	testenv.Program(t, testenv.Python)
	t.Parallel()
	w := startSingularity(t)
	script := filepath.Join(t.TempDir(), "deploy")
	require.NoError(t, os.WriteFile(script, []byte(singularityDeploy), 0o755))
	run := func(args ...string) (string, error) {
		c := exec.CommandContext(w.Ctx, script, args...)
		c.Env = append(program.Environment(""), "SINGULARITY="+w.URL)
		out, err := c.CombinedOutput()
		return string(out), err
	}
	const serve = `python3 -m http.server $PORT0`
	for _, placement := range []string{"SEPARATE", "GREEDY"} { // a request that changes before its first deploy
		resp, err := http.Post(w.URL+"/singularity/api/requests", "application/json",
			strings.NewReader(`{"id": "ShopApi", "requestType": "SERVICE", "instances": 2, "owners": ["shop@example.com"], "slavePlacement": "`+placement+`"}`))
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusOK, resp.StatusCode)
	}
	output, err := run("ShopApi", "build.1", serve)
	require.NoError(t, err, output)
	require.Contains(t, output, "ShopApi: build.1 is deployed")

	j := w.GetJob("singularity/prod/shop-api")
	require.Equal(t, api.KindService, j.Kind)
	require.Equal(t, 2, j.Tasks.Ready, "an ordinary job")
	require.Equal(t, []string{"shop@example.com"}, j.Spec.Owners)

	output, err = run("ShopApi", "build.2", "exit 3")
	require.Error(t, err)
	require.Contains(t, output, "ShopApi: build.2 is FAILED")
	require.Equal(t, 2, w.GetJob("singularity/prod/shop-api").Tasks.Ready, "the build before still serves")
	output, err = run("ShopApi", "build.2", serve)
	require.Error(t, err)
	require.Contains(t, output, "400", "an id is used once")
	output, err = run("ShopApi", "build.3", serve)
	require.NoError(t, err, output)
}

// startSingularity starts a scheduler that serves Singularity's API.
func startSingularity(t *testing.T) *e2e.World {
	t.Helper()
	require.NoError(t, e2e.Shared.Open())
	s := e2e.Shared.OwnScheduler(t, "singularity", "--singularity-enabled")
	w := e2e.NewWorld(t, s.URL)
	w.Await("", "the agents are known, whose racks a deploy's translation depends on", func() bool {
		return strings.Contains(w.Must("agents"), "r3")
	})
	return w
}

// The live state has only the last deploys of a job. Scripts know earlier ones by their IDs, also in those of tasks.
func TestSingularity_KnowsDeploysInHistory(t *testing.T) {
	t.Parallel()
	w := startSingularity(t)
	query := func(method, path, body string, status int, fields ...[2]string) {
		t.Helper()
		r := &recordedRequest{method: method, path: path, body: body, status: status, fields: fields}
		if method == "POST" {
			require.Empty(t, r.replay(w, nil), path)
			return
		}
		require.EventuallyWithT(t, func(c *assert.CollectT) { assert.Empty(c, r.replay(w, nil)) }, e2e.Timeout,
			100*time.Millisecond, path)
	}
	deploy := func(n, status int) {
		t.Helper()
		query("POST", "/deploys",
			fmt.Sprintf(`{"deploy": {"requestId": "Sum", "id": "build.%d", "command": "echo %[1]d", "resources": {"cpus": 0.1, "memoryMb": 32}}}`, n), status)
	}
	query("POST", "/requests", `{"id": "Sum", "requestType": "ON_DEMAND"}`, http.StatusOK)
	deploy(1, http.StatusOK)
	query("POST", "/requests/request/Sum/run", `{"runId": "first"}`, http.StatusOK)
	query("GET", "/history/request/Sum/run/first", "", http.StatusOK, [2]string{"lastTaskState", `"TASK_FINISHED"`})
	for n := 2; n < 100; n++ {
		deploy(n, http.StatusOK)
	}
	w.Await("singularity/prod/sum", "the first deploy is only in history", func() bool {
		d, err := w.Deploy(w.Ctx, "singularity/prod/sum", 2)
		return err == nil && d.Archived
	})
	query("GET", "/history/request/Sum/deploy/build.1", "", http.StatusOK, [2]string{"deploy.command", `"echo 1"`})
	query("GET", "/history/request/Sum/run/first", "", http.StatusOK, [2]string{"taskId.deployId", `"build.1"`})
	deploy(1, http.StatusBadRequest)
}
