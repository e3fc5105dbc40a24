package containers

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// browsedJob returns a job with an archive of many files. Its setup and its hook each wait until a file in the
// sandbox is not empty. The task creates these, since an overlay may not notice a file that appears in its upper layer.
func browsedJob(w *e2e.World) string {
	files := fstest.MapFS{"gone": {Mode: 0o644}}
	for i := range 150 {
		files[fmt.Sprintf("lib/%03d.py", i)] = &fstest.MapFile{Data: fmt.Appendln(nil, "module", i), Mode: 0o644}
	}
	return mountedArchive(w, files) + `
job: JOB
kind: service
setup: [': > end; : > start; until test -s start; do sleep 0.1; done']
command: mv lib moved; mv gone renamed; echo changed >> moved/000.py; exec sleep 1000
after: [{name: last, command: 'until test -s end; do sleep 0.1; done', timeout: 5m}]
ready: {command: {command: test -e renamed}}
restart: {min: 1h}
resources: {cpus: 0.05, memory: 32MiB}
`
}

// startBrowsed deploys a browsedJob, and returns its task once that is in setup.
func startBrowsed(w *e2e.World, text string) (job string, task *api.Task) {
	job = w.JobName("app")
	w.Must("deploy", "--detach", w.JobFile("app", text))
	w.Await(job, "the task is in setup", func() bool {
		tasks := w.AllTasks(job)
		return len(tasks) == 1 && tasks[0].Artifacts != nil && anyMatches(tasks[0].Sandbox+"/start")
	})
	task = &w.AllTasks(job)[0]
	require.Equal(w, api.ArtifactsOverlay, task.Artifacts.Method, task.Artifacts.Reason)
	w.Cleanup(func() { _ = os.WriteFile(filepath.Join(task.Sandbox, "end"), []byte("go"), 0o644) })
	return job, task
}

func fileNames(w *e2e.World, task, dir string) (names []string) {
	w.Helper()
	files, err := w.Files(w.Ctx, task, dir)
	require.NoError(w, err)
	for _, f := range files {
		names = append(names, path.Base(f.Path))
	}
	return names
}

func fetchPage(w *e2e.World, path string) string {
	w.Helper()
	resp, err := http.Get(w.URL + path)
	require.NoError(w, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(w, err)
	return string(text)
}

func TestArtifact_BrowserShowsTheOverlay(t *testing.T) {
	t.Parallel()
	t.Run("OnTheAgent", func(t *testing.T) { browserShowsTheOverlay(e2e.Begin(t), "") })
	t.Run("InAnImage", func(t *testing.T) {
		e2e.RequireImages(t)
		w := e2e.Begin(t)
		name, _ := registrytest.Start(w).Push("shop:1", e2e.ImageWithShell(t))
		browserShowsTheOverlay(w, "image: "+name+"\nuser: app\n")
	})
	t.Run("InDocker", func(t *testing.T) {
		w := e2e.BeginExecInDocker(t)
		w.UseCommands("sh sleep mv true")
		browserShowsTheOverlay(w, "")
	})
}

func browserShowsTheOverlay(w *e2e.World, imageLines string) {
	key := filepath.Join(w.TempDir(), "key")
	require.NoError(w, os.WriteFile(key, []byte(secrets.NewKey()+"\n"), 0o600))
	w = w.WithScheduler(w.Cluster.OwnScheduler(w.T, "browser", "--secrets-key", key).URL)
	(&containerWorld{World: w}).storeKey()
	job, task := startBrowsed(w, imageLines+browsedJob(w)+"secrets: {tls.key: {from: tls#key, file: true}}\n")
	require.Len(w, fileNames(w, task.ID, "lib"), 150)
	require.Regexp(w, `(?m)^fetch +\S+ +overlay, (not )?cached\nsetup +\S+ so far`, w.Must("task", "show", task.ID))
	require.Regexp(w, `artifacts +overlay\n`, w.Must("agent", "show", task.Agent))

	require.NoError(w, os.WriteFile(filepath.Join(task.Sandbox, "start"), []byte("go"), 0o644))
	w.Await(job, "the task is ready", func() bool { return w.AllTasks(job)[0].Ready })
	require.Len(w, fileNames(w, task.ID, "moved"), 150)
	require.NotContains(w, fileNames(w, task.ID, ""), "lib")
	require.NotContains(w, fileNames(w, task.ID, ""), "gone")
	require.Equal(w, "module 149\n", fetchPage(w, "/ui/tasks/"+task.ID+"/download?path=moved/149.py"))
	require.Contains(w, fetchPage(w, "/ui/tasks/"+task.ID+"/files?path=moved"), "moved/149.py")
	require.Regexp(w, `<td>fetch</td>.*overlay.*\n?.*<td>ready</td>`, fetchPage(w, "/ui/tasks/"+task.ID))
	require.Regexp(w, `perigee_task_startup_seconds_count\{part="setup"\} [1-9]`, fetchPage(w, "/metrics"))
	require.Contains(w, fileNames(w, task.ID, ""), "secrets")
	_, err := w.ReadFile(w.Ctx, task.ID, "secrets/tls.key", 0, -1)
	require.ErrorContains(w, err, "leads out of the sandbox")

	followed, err := w.FollowFile(w.Ctx, task.ID, "moved/000.py", 0)
	require.NoError(w, err)
	defer followed.Close()
	w.Must("kill", task.ID)
	w.Await(job, "the hook runs", func() bool {
		now, err := w.Task(w.Ctx, task.ID)
		return err == nil && slices.ContainsFunc(now.Processes, func(p api.Process) bool {
			return p.Name == "last" && p.State == api.ProcessRunning
		})
	})
	require.Len(w, fileNames(w, task.ID, "moved"), 150)
	require.NoError(w, os.WriteFile(filepath.Join(task.Sandbox, "end"), []byte("go"), 0o644))
	text, err := io.ReadAll(followed) // until the task has ended
	require.NoError(w, err)
	require.Equal(w, "module 0\nchanged\n", string(text))
	require.Equal(w, []string{"000.py"}, fileNames(w, task.ID, "moved"))
	require.NotContains(w, fileNames(w, task.ID, ""), "gone")
}

func TestArtifact_BrowserWorksOnAStandbyWithoutExec(t *testing.T) {
	w := e2e.Begin(t)
	zookeeper, err := zktest.Start(filepath.Join(t.TempDir(), "zookeeper"), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(zookeeper.Close)
	start := func(more ...string) *e2e.World {
		listen := testport.Address(t)
		s, err := program.Start(e2e.Built.Dir, program.UniqueName("pair"), e2e.Built.Perigee,
			append([]string{"scheduler",
				"--config", os.DevNull, "--api-listen", listen, "--access-exec=false", "--history-url", "none",
				"--mesos-master", w.Cluster.Master, "--mesos-framework-name", w.Team, "--mesos-failover-timeout", "1m",
				"--journal-url", "zk://" + zookeeper.Address + "/perigee",
				"--executor-cache-dir", filepath.Join(e2e.Built.Dir, "cache")}, more...)...)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, s.End(context.Background(), syscall.SIGTERM)) })
		require.NoError(t, e2e.AwaitSchedulerReady(w.Ctx, "http://"+listen))
		return w.WithScheduler("http://" + listen)
	}
	start("--new-cluster")
	standby := start()
	t.Cleanup(standby.RemoveAll)
	_, task := startBrowsed(standby, browsedJob(standby))
	require.Len(t, fileNames(standby, task.ID, "lib"), 150)
}

func TestArtifact_BrowserSaysThatTheExecutorIsUnreachable(t *testing.T) {
	w := e2e.BeginWithoutPublicURL(t)
	_, task := startBrowsed(w, browsedJob(w))
	page := fetchPage(w, "/ui/tasks/"+task.ID+"/files")
	require.Regexp(t, `This list is incomplete: .* did not connect within 10s: .*api.public_url`, page)
	require.Contains(t, page, "logs/")
}
