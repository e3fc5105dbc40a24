package volumes

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

// Only the first two attempts of gatedService become ready without help.
const gatedService = `job: JOB
kind: service
command: exec sleep 1000
ports: [http]
labels: {traefik.enable: "true"}
resources: {cpus: 0.1, memory: 32MiB}
ready: {command: test -e tmp/ready -o $PERIGEE_ATTEMPT -le 2, interval: 200ms}
stop: {drain: 0s}
`

func (w *volumeWorld) newestTask(job string) api.Task {
	return slices.MaxFunc(w.AllTasks(job), func(a, b api.Task) int { return cmp.Compare(a.Attempt, b.Attempt) })
}

func TestRestore_PausesAfterANewerCommand_AndKeepsANewerInstance(t *testing.T) {
	t.Parallel()
	w := beginVolumes(t, e2e.ClusterOf(t, e2e.Agents(1)...))
	db, web := w.JobName("db"), w.JobName("web")
	backup := filepath.Join(t.TempDir(), "backup")
	w.Must("deploy", w.JobFile("db", counterService))
	w.Must("deploy", w.JobFile("web", gatedService))
	w.Must("state", "backup", backup)

	w.Must("bounce", web)
	newer := w.newestTask(web)
	require.True(t, newer.Ready)
	w.Must("pause", db)
	c := e2e.BoundedCommand(w.World, e2e.Built.Perigee, "volume", "exec", w.onlyVolume().ID, "--",
		"sh", "-c", "echo && exec sleep 1000")
	c.Env, c.Stderr = program.Environment(w.URL), t.Output()
	out, err := c.StdoutPipe()
	require.NoError(t, errors.Join(err, c.Start()))
	_, err = io.ReadFull(out, make([]byte, 1))
	require.NoError(t, err)
	require.NoError(t, w.scheduler.End(w.Ctx, syscall.SIGKILL))
	require.Error(t, c.Wait())

	restore := []string{"state", "restore", backup, "--config", os.DevNull, "--mesos-master", w.Cluster.Master,
		"--replace", "--journal", "file://" + filepath.Join(e2e.Built.Dir, "journal-"+w.scheduler.Name)}
	preview := w.CLI(append(restore, "--plan")...).Stderr
	require.Contains(t, preview, "the pauses of jobs: "+db)
	require.Contains(t, preview, "it serves until its replacement is ready")
	w.Must(append(restore, "--offline", "--yes")...)
	require.NoError(t, w.scheduler.Start(w.Ctx, strings.TrimPrefix(w.URL, "http://")))

	awaitOutput(w.World, "may be half done", "status", db)
	w.Must("resume", db)
	awaitOutput(w.World, "start 2.", "logs", db+"/0")

	w.Await(web, "the replacement runs", func() bool { return w.GetJob(web).Tasks.Running == 2 })
	port := strings.TrimSpace(w.Must("exec", newer.ID, "--", "printenv", "PORT"))
	require.Contains(t, w.Must("endpoint", "list", web), "http="+port)
	w.Must("logs", newer.ID)
	w.Must("exec", w.newestTask(web).ID, "--", "touch", "tmp/ready")
	w.Await(web, "only the replacement is left", func() bool { return w.GetJob(web).Tasks.Running == 1 })
	require.NotContains(t, w.Must("endpoint", "list", web), "http="+port)
}
