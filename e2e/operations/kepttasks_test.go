package operations

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

const routedService = `
job: JOB
kind: service
command: exec sleep 3600
resources: {cpus: 0.02, memory: 32MiB, disk: 16MiB}
ports: [http]
labels: {traefik.enable: "true"}
ready: {command: test ! -e tmp/unready, interval: 200ms, failures: 1}
`

const runWithOutput = `
job: JOB
kind: batch
command: until test -e tmp/finish; do sleep 0.2; done; echo weights > model
resources: {cpus: 0.02, memory: 32MiB, disk: 16MiB}
outputs: [model]
`

func TestState_KeptTasksFollowReadinessAndUploadOutputs(t *testing.T) {
	var uploads sync.Map
	store := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil && r.Method == http.MethodPut {
			uploads.Store(path.Base(r.URL.Path), string(body))
		}
	}))
	t.Cleanup(store.Close)
	w, s := e2e.BeginOwn(t, "state-kept", "--outputs-url", store.URL+"/outputs")
	web, train := w.JobName("web"), w.JobName("train")
	w.Must("deploy", w.JobFile("web", routedService))
	w.Must("deploy", w.JobFile("train", runWithOutput))
	w.Must("run", train)
	w.Await(train, "the run runs", func() bool { return w.GetJob(train).Tasks.Running == 1 })
	instance, run := w.AllTasks(web)[0], w.AllTasks(train)[0]
	awaitMesosState(w, instance.ID, "TASK_RUNNING")

	file := filepath.Join(t.TempDir(), "perigee.backup")
	w.Must("state", "backup", file)
	require.NoError(t, s.End(w.Ctx, syscall.SIGTERM))
	w.Must("state", "restore", file, "--config", os.DevNull, "--offline", "--replace", "--yes",
		"--journal", "file://"+filepath.Join(e2e.Built.Dir, "journal-"+s.Name))
	require.NoError(t, s.Start(w.Ctx, strings.TrimPrefix(s.URL, "http://")))

	w.Must("exec", instance.ID, "--", "touch", "tmp/unready")
	awaitMesosState(w, instance.ID, "TASK_STARTING")
	w.Must("exec", instance.ID, "--", "rm", "tmp/unready")
	awaitMesosState(w, instance.ID, "TASK_RUNNING")
	require.Empty(t, w.GetJob(train).Attention)

	w.CLI("exec", run.ID, "--", "touch", "tmp/finish") // the task's end may cut it off
	w.Await(train, "the run ends", func() bool { return w.AllTasks(train)[0].EndedAt != nil })
	model, _ := uploads.Load("model")
	require.Equal(t, "weights\n", model, w.AllTasks(train)[0].Message)
	require.NotContains(t, s.Stderr.String(), "exec falls back")
}

// awaitMesosState waits for the state that routers read.
func awaitMesosState(w *e2e.World, task, state string) {
	w.Helper()
	require.Eventually(w, func() bool {
		var response struct {
			GetTasks struct {
				Tasks []struct {
					State  string
					TaskID struct{ Value string } `json:"task_id"`
				}
			} `json:"get_tasks"`
		}
		if e2e.Shared.Operate(map[string]any{"type": "GET_TASKS"}, &response) != nil {
			return false
		}
		for _, t := range response.GetTasks.Tasks {
			if t.TaskID.Value == task {
				return t.State == state
			}
		}
		return false
	}, e2e.Timeout, 50*time.Millisecond, "Mesos has task %s as %s", task, state)
}
