package migration

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// deployFromMarathon imports definitions, and deploys the files without a change.
func deployFromMarathon(w *e2e.World, definitions string) {
	w.Helper()
	source, dir := filepath.Join(w.TempDir(), "marathon.json"), w.TempDir()
	require.NoError(w, os.WriteFile(source, []byte(definitions), 0o600))
	w.Must("import", "marathon", source, "--jobs", w.Team+"/test", "--dir", dir)
	files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	require.NoError(w, err)
	for _, file := range files {
		w.Must("deploy", file)
	}
}

func TestImport_AppsOfMarathonRunInDocker(t *testing.T) {
	e2e.RequireDocker(t)
	w := e2e.SharedDocker.Begin(t)
	registry, image := registrytest.Start(t), program.ImageWithCommands(t, "/bin/sh", "/bin/sleep")
	image.Entrypoint = []string{"/bin/sh", "-c", `echo "$PORT0 $PORT $PORT_80 $PORTS $MESOS_TASK_ID $MARATHON_APP_ID ` +
		`$MARATHON_APP_RESOURCE_MEM $TEXT $1"; : >/tmp/up; exec sleep 1000`, "sh"}
	shell, _ := registry.Push("shell:1", image)
	nginx, _ := registry.Push("nginx:1", program.NginxImage(t))
	const text = "$(PORT) $$ ${x} $${HOST}"
	deployFromMarathon(w, fmt.Sprintf(`{"id": "shop", "apps": [
		{"id": "web", "cpus": 0.05, "mem": 64, "healthChecks": [{"intervalSeconds": 1}],
		 "constraints": [["hostname", "LIKE", ".+"], ["hostname", "UNIQUE"]],
		 "container": {"docker": {"image": %q, "network": "BRIDGE", "portMappings": [{"containerPort": 80}]}}},
		{"id": "echo", "cpus": 0.05, "mem": 32, "networks": [{"mode": "container/bridge"}],
		 "container": {"docker": {"image": %q}, "portMappings": [{"containerPort": 80, "name": "http"}]},
		 "healthChecks": [{"protocol": "COMMAND", "command": {"value": "test -e /tmp/up"}, "intervalSeconds": 1}],
		 "env": {"TEXT": %[3]q}, "args": [%[3]q]}]}`, nginx, shell, text))

	_, err := e2e.RequestVersion(http.DefaultClient, http.MethodGet,
		"http://"+w.AddressesOf(w.JobName("shop-web"), "port0")[0])
	require.NoError(t, err)
	task := w.AllTasks(w.JobName("shop-echo"))[0]
	require.Equal(t,
		fmt.Sprintf("%d %[1]d %[1]d %[1]d %s /shop/echo 32.0 %s %[3]s\n", task.Ports["http"], task.ID, text),
		w.Must("logs", task.ID))
}

func TestImport_JobsOfChronosRunAsAWorkflow(t *testing.T) {
	w := e2e.Begin(t)
	deployFromMarathon(w, `[
		{"name": "a_load", "parents": ["Extract"], "mem": 32, "disk": 1,
		 "command": "x=$(echo rows); echo $CHRONOS_JOB_NAME ${x} '$$'"},
		{"name": "Extract", "command": "true", "mem": 32, "disk": 1,
		 "schedule": "R/2020-02-01T03:00:00Z/P1Y", "scheduleTimeZone": "Europe/Berlin"}]`)
	job := w.JobName("extract")
	require.Contains(t, w.Must("run", job, "--logs"), "a_load rows $$\n")
	require.Regexp(t, `extract +succeeded.*\na-load +succeeded`, w.Must("workflow", "show", job))
}

func TestImport_DeploysOnlyIfNothingNeedsAttention(t *testing.T) {
	w := e2e.Begin(t)
	source := filepath.Join(t.TempDir(), "marathon.json")
	deploy := func(fields string, flags ...string) e2e.Result {
		require.NoError(t, os.WriteFile(source, []byte(`[{"id": "a", "cmd": "sleep 1000", "cpus": 0.05, "mem": 32},
			{"id": "b", "cmd": "sleep 1000", "cpus": 0.05, "mem": 32, `+fields+`}]`), 0o600))
		return w.CLI(append([]string{"import", "marathon", source, "--jobs", w.Team + "/test"}, flags...)...)
	}
	const open = `"dependencies": ["/a"], "instances": 1`
	require.Contains(t, deploy(open, "--accept", "dependencies").Stderr, "--accept needs --deploy")
	rejected := deploy(open, "--deploy", "--accept", "other")
	require.Equal(t, 3, rejected.Code, rejected.Stderr)
	require.Contains(t, rejected.Stderr, w.JobName("b")+": dependencies: ")
	require.Contains(t, rejected.Stderr, "\n  --accept dependencies\n")
	require.Equal(t, 4, w.CLI("status", w.JobName("a")).Code, "not even the other job is deployed")

	accepted := deploy(open, "--deploy", "--accept", "dependencies", "--message", "build 811")
	require.Zero(t, accepted.Code, accepted.Stderr)
	require.True(t, w.AllTasks(w.JobName("b"))[0].Ready)
	require.Contains(t, w.Must("deploy", "show", w.JobName("b"), "1"), "build 811")
	next := deploy(`"instances": 2`, "--deploy")
	require.Zero(t, next.Code, next.Stderr)
	require.Equal(t, 2, w.GetJob(w.JobName("b")).Tasks.Ready)
	require.NoDirExists(t, "jobs")
}
