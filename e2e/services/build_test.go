package services

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// buildService is a service deployed by a build. Its version is the commit, and versions called bad do not
// start. The health check ensures that those never become ready, even if they exit slowly.
const buildService = `
variables: {githash: {required: true}}
job: JOB
kind: service
command: test "$VERSION" != bad || { echo "there is no database" >&2; exit 3; }; exec sleep 600
env: {VERSION: "${githash}"}
resources: {cpus: 0.05, memory: 16MiB}
health: {command: {command: test "$VERSION" != bad}, interval: 1s}
restart: {min: 100ms, max: 1s}
stop: {grace: 1s}
update: {deadline: 60s, retries: 0}
`

// runScript runs an example for build systems.
func runScript(w *e2e.World, name string, env []string, args ...string) (code int, out string) {
	w.Helper()
	c := exec.CommandContext(w.Ctx, filepath.Join(e2e.Built.Examples, "build", name), args...)
	c.Env = append(program.Environment(w.URL), append(env, "PERIGEE="+e2e.Built.Perigee, "PERIGEE_API="+w.URL)...)
	output, err := c.CombinedOutput()
	var exit *exec.ExitError
	if err != nil {
		require.ErrorAs(w, err, &exit, "%s: %s", name, output)
	}
	return c.ProcessState.ExitCode(), string(output)
}

// A build deploys a version, the same version again, and a version that does not start.
func TestDeploy_FromABuild(t *testing.T) {
	w := e2e.Begin(t)
	job, path := w.JobName("step"), w.JobFile("step", buildService)
	for _, b := range []struct {
		build, commit string
		code          int
		wantText      []string
	}{
		{"step-1", "4a1e", 0, []string{"is new", "4a1e was deployed to test."}},
		{"step-2", "9f86", 0, []string{"env.VERSION  4a1e → 9f86", "Deploy 2 of " + job + " succeeded"}},
		// Deployed by the same build.
		{"step-1", "4a1e", 13, []string{"env.VERSION  9f86 → 4a1e", "now has another spec, from deploy 2"}},
		{"step-2", "9f86", 0, []string{"Deploy 2 of " + job + " succeeded"}},
		{"step-3", "bad", 11, []string{
			"Deploy 3 was rolled back", "there is no database",
			"The deploy failed and was rolled back.",
		}},
	} {
		code,
			out := runScript(w, "deploy.sh", []string{"BUILD_TAG=" + w.Team + b.build, "GIT_COMMIT=" + b.commit}, path,
			"test")
		require.Equal(t, b.code, code, out)
		for _, fragment := range b.wantText {
			require.Contains(t, out, fragment)
		}
	}
	require.EqualValues(t, 3, w.GetJob(job).LatestDeploy.Number, "nothing was deployed twice")
	code, out := runScript(w, "deploy.sh", []string{"BUILD_TAG=" + w.Team + "step-4", "GIT_COMMIT=0000"}, path, "prod")
	require.Equal(t, 3, code, out)
}

// The same with only curl.
func TestDeploy_FromABuildWithCurl(t *testing.T) {
	testenv.Program(t, "curl")
	w := e2e.Begin(t)
	job, path := w.JobName("step"), w.JobFile("step", buildService)
	spec := func(commit string) string {
		var specs []json.RawMessage
		require.NoError(t,
			json.Unmarshal([]byte(w.Must("render", path, "--set", "githash="+commit, "-o", "json")), &specs))
		file := filepath.Join(t.TempDir(), "spec.json")
		require.NoError(t, os.WriteFile(file, specs[0], 0o600))
		return file
	}
	for _, build := range []string{"curl-1", "curl-1"} {
		code, out := runScript(w, "deploy-curl.sh", []string{"BUILD_TAG=" + w.Team + build}, job, spec("4a1e"))
		require.Zero(t, code, out)
		require.Contains(t, out, "deploy 1 of "+job+": succeeded\n")
	}
	code, out := runScript(w, "deploy-curl.sh", []string{"BUILD_TAG=" + w.Team + "curl-2"}, job, spec("bad"))
	require.Equal(t, 1, code, out)
	require.Contains(t, out, "deploy 2 of "+job+": rolled_back: ")
	require.Contains(t, out, "there is no database")
	code, out = runScript(w, "deploy-curl.sh", []string{"BUILD_TAG=" + w.Team + "curl-2"}, job, spec("4a1e"))
	require.Equal(t, 1, code)
	require.Contains(t, out, "refused with 409", strings.TrimSpace(out))
	require.Contains(t, out, "idempotency-key-reused")

	w.Must("pause", job)
	code, out = runScript(w, "deploy-curl.sh", []string{"BUILD_TAG=" + w.Team + "curl-3"}, job, spec("9f86"))
	require.Zero(t, code, out)
	require.Contains(t, out, "starts when the job is resumed")
	code, out = runScript(w, "deploy-curl.sh", []string{"BUILD_TAG=" + w.Team + "curl-1"}, job, spec("4a1e"))
	require.Equal(t, 1, code, out)
	require.Contains(t, out, "now has another spec, from deploy 3")
}

// If the API requires tokens, the script sends the build's token with each request, also after a broken connection.
func TestDeploy_FromABuildWithCurlAndAToken(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "curl")
	var requests atomic.Int32
	scheduler := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer pgt_secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		state := "in_progress"
		switch requests.Add(1) {
		case 2:
			panic(http.ErrAbortHandler)
		case 3:
			state = "succeeded"
		}
		fmt.Fprintf(w, `{"number": 1, "outcome": {"state": %q, "url": "/v1/jobs/web/prod/shop/outcomes/deploy-1"}}`,
			state)
	}))
	t.Cleanup(scheduler.Close)
	spec := filepath.Join(t.TempDir(), "spec.json")
	require.NoError(t, os.WriteFile(spec, []byte("{}"), 0o600))
	w := &e2e.World{T: t, Ctx: t.Context(), URL: scheduler.URL}
	code, out := runScript(w, "deploy-curl.sh", []string{"BUILD_TAG=1", "PERIGEE_TOKEN=pgt_secret"}, "web/prod/shop",
		spec)
	require.Zero(t, code, out)
	require.EqualValues(t, 3, requests.Load())
}
