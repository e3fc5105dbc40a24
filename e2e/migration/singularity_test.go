package migration

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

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
		return strings.Contains(w.Must("agent", "list"), "r3")
	})
	return w
}
