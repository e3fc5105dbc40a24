package services

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

func TestDeploy_RollsBackIfItsTaskCrashesWithoutAScheduler(t *testing.T) {
	t.Parallel()
	const service = "job: JOB\nkind: service\nresources: {cpus: 0.05, memory: 32MiB}\nupdate: {retries: 0}\n"
	require.NoError(t, e2e.Shared.Open())
	s := e2e.Shared.OwnScheduler(t, "unseen-crash")
	w := e2e.NewWorld(t, s.URL)
	job, marker := w.JobName("app"), filepath.Join(e2e.Built.Dir, w.Team+"-crashed")
	require.NoError(t, os.WriteFile(marker, nil, 0o600))
	require.NoError(t, os.Chmod(marker, 0o666))
	w.Must("deploy", w.JobFile("app", service+"ready: {after: 0s}\ncommand: sleep 1000\n"))
	healthy := w.AllTasks(job)[0].ID

	w.Must("deploy", "--detach",
		w.JobFile("app", service+"ready: {after: 10s}\ncommand: sleep 11; echo >"+marker+"; exit 1\n"))
	w.Await(job, "the new task runs", func() bool {
		return slices.ContainsFunc(w.AllTasks(job), func(task api.Task) bool {
			return task.ID != healthy && task.State == "running"
		})
	})
	require.NoError(t, s.End(w.Ctx, syscall.SIGKILL))
	require.Eventually(t, func() bool {
		info, err := os.Stat(marker)
		return err == nil && info.Size() > 0
	}, e2e.Timeout, 100*time.Millisecond, "the new task crashes")
	require.NoError(t, s.Start(w.Ctx, strings.TrimPrefix(s.URL, "http://")))

	w.AwaitDeployEnd(job, 2, api.DeployRolledBack)
	for _, task := range w.AllTasks(job) {
		require.Equal(t, task.ID == healthy, task.Ready, task.ID)
	}
}
