package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

func TestBad_SandboxPath(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("links")
	w.Must("deploy", w.JobFile("links", `
job: JOB
kind: batch
command: ln -s /etc/passwd passwd; ln -s / root; echo fine > file
resources: {cpus: 0.05, memory: 16MiB}
`))
	w.Must("run", job, "--wait")
	task := w.AllTasks(job)[0].ID
	content, err := w.ReadFile(w.Ctx, task, "file", 0, -1)
	require.NoError(t, err)
	require.Equal(t, "fine\n", string(content.Data))
	for _, path := range []string{
		"../../../../../../../../../etc/passwd", "/etc/passwd", "passwd", "root/etc/passwd", "logs/../../stdout",
	} {
		_, err := w.ReadFile(w.Ctx, task, path, 0, -1)
		require.Error(t, err, path)
		body, err := w.DownloadFile(w.Ctx, task, path)
		require.Error(t, err, path)
		require.Nil(t, body)
		if path != "passwd" {
			_, err = w.Files(w.Ctx, task, path)
			require.Error(t, err, path)
		}
	}
}

// If a scheduler's executor exits immediately, that is reported to the user and does not count as a failure of the job.
func TestBad_ExecutorThatCannotStart(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	broken := filepath.Join(t.TempDir(), "perigee-executor")
	require.NoError(t, os.WriteFile(broken, []byte("#!/bin/sh\necho no luck >&2; exit 3\n"), 0o755))
	s := e2e.Shared.OwnScheduler(t, "broken-executor", "--executor-path", broken)
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("web")
	w.Must("deploy", "--detach", w.JobFile("web", strings.Replace(e2e.Service, "instances: 2", "instances: 1", 1)))
	w.Await(job, "it is tried again", func() bool { return len(w.AllTasks(job)) > 1 })
	// Between two backoffs, the task may wait for offers that the schedulers of other tests hold.
	for _, command := range []string{"explain", "status"} {
		w.Await(job, command+" quotes the executor", func() bool {
			output := w.Must(command, job)
			return strings.Contains(output, "could not start on") && strings.Contains(output, "no luck")
		})
	}
	deploy, err := w.Deploy(w.Ctx, job, 1)
	require.NoError(t, err)
	require.Equal(t, api.DeployInProgress, deploy.State)
}
