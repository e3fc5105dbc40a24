package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/execserver"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// taskWithOverlay starts a run whose executor reports an overlay.
func (w *world) taskWithOverlay() string {
	w.Helper()
	task := w.oneTask()
	w.report(task, core.MesosRunning, api.StartupTimes{}, &api.ArtifactReport{Method: api.ArtifactsOverlay})
	w.eventually("it has the overlay", func() bool { return w.engine.View().Task(task).HasOverlay() })
	return task
}

// reachableAt is a scheduler with another address.
type reachableAt struct {
	httpapi.Scheduler
	address string
}

func (s reachableAt) Status() engine.Status {
	status := s.Scheduler.Status()
	status.Address = s.address
	return status
}

// mergedSandbox is a task whose executor serves another directory than its agent does.
type mergedSandbox struct {
	*world
	task, dir   string
	executor    *execserver.Server
	connections atomic.Int32
}

func beginMerged(t *testing.T) *mergedSandbox {
	bubble.RealTime(t, "an executor's sockets")
	m := &mergedSandbox{dir: t.TempDir(), executor: execserver.New(nil)}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.connections.Add(1)
		m.server.Handler().ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	t.Cleanup(m.executor.Close)
	m.world = begin(t, func(w *world) {
		w.options.Scheduler, w.options.NoExec = reachableAt{w.engine, front.URL}, true
		w.options.MessageExecutor = func(message core.MessageExecutor) { m.executor.HandleMessage(message.Data) }
	})
	m.task = m.taskWithOverlay()
	m.eventually("it is subscribed", func() bool { return m.engine.View().Observed.Subscribed })
	root, err := os.OpenRoot(m.dir)
	require.NoError(t, err)
	t.Cleanup(func() { root.Close() })
	m.executor.OpenFiles(execserver.Sandbox{
		Key: core.ExecKey(m.engine.View().Cluster(), m.task), Root: root, Path: "/mnt/sandbox",
	})
	return m
}

func (m *mergedSandbox) write(name, content string) {
	m.Helper()
	require.NoError(m, os.MkdirAll(filepath.Dir(filepath.Join(m.dir, name)), 0o755))
	require.NoError(m, os.WriteFile(filepath.Join(m.dir, name), []byte(content), 0o644))
}

func (w *world) names(task, dir string) (names []string) {
	w.Helper()
	files, err := w.Files(ctx, task, dir)
	require.NoError(w, err)
	for _, f := range files {
		names = append(names, f.Path)
	}
	return names
}

func TestOverlay_ExecutorServesTheMergedView(t *testing.T) {
	t.Parallel()
	m := beginMerged(t)
	for i := range 600 {
		m.write(fmt.Sprintf("lib/%03d.py", i), "pass\n")
	}
	large := strings.Repeat("0123456789\x00\xff", 60_000)
	m.write("app.pex", large)
	m.mesos.write(m.task, "logs/stdout", "from the agent\n")
	require.NoError(t, os.Symlink("/mnt/sandbox/lib", filepath.Join(m.dir, "current")))

	files, err := m.Files(ctx, m.task, "")
	require.NoError(t, err)
	require.Len(t, files, 3)
	require.Equal(t, []any{"app.pex", "-rw-r--r--", int64(len(large))}, []any{files[0].Path, files[0].Mode, files[0].Size})
	require.True(t, files[1].Directory, "a link shows as its target")
	names := m.names(m.task, "current")
	require.Len(t, names, 600)
	require.Equal(t, "current/599.py", names[599])

	part, err := m.ReadFile(ctx, m.task, "app.pex", -5, 3)
	require.NoError(t, err)
	require.Equal(t, "789", string(part.Data))
	whole, err := m.ReadFile(ctx, m.task, "app.pex", 0, -1)
	require.NoError(t, err)
	require.True(t, large == string(whole.Data))
	require.True(t, large == m.do("GET", "/v1/tasks/"+m.task+"/files/download?path=app.pex", "").body)
	log, err := m.ReadFile(ctx, m.task, "logs/stdout", 0, -1)
	require.NoError(t, err)
	require.Equal(t, "from the agent\n", string(log.Data))

	followed, err := m.FollowFile(ctx, m.task, "lib/000.py", 0)
	require.NoError(t, err)
	defer followed.Close()
	next := func(want string) {
		got := make([]byte, len(want))
		_, err := io.ReadFull(followed, got)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	next("pass\n")
	f, err := os.OpenFile(filepath.Join(m.dir, "lib/000.py"), os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteString("more\n")
	require.NoError(t, err)
	next("more\n")
	require.EqualValues(t, 1, m.connections.Load(), "all requests share a connection")

	m.executor.CloseFiles()
	require.Equal(t, []string{"logs"}, m.names(m.task, ""), "the executor refers to the agent")
	m.end(m.task, 0)
	require.Equal(t, []string{"logs"}, m.names(m.task, ""))
	rest, err := io.ReadAll(followed)
	require.NoError(t, err)
	require.Empty(t, rest)
}

func TestOverlay_HidesWhatTheAgentHides(t *testing.T) {
	t.Parallel()
	m, outside := beginMerged(t), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(outside, "token"), []byte("hidden"), 0o644))
	m.write(".docker/config.json", "hidden")
	m.write(api.VolumeDataDir("db")+"/table", "hidden")
	for link, target := range map[string]string{
		"secrets": outside, "up": "../" + filepath.Base(outside), "around": "/mnt/sandbox/../x", "loop": "loop",
		"login": ".docker/config.json", "db": api.VolumeDataDir("db"),
	} {
		require.NoError(t, os.Symlink(target, filepath.Join(m.dir, link)))
	}
	require.NoError(t, syscall.Mkfifo(filepath.Join(m.dir, "pipe"), 0o644))
	for path, status := range map[string]int{
		"secrets/token": 403, "up/token": 403, "around": 403, ".docker/config.json": 400, "login": 400, "db/table": 400,
		api.VolumeDataDir("db") + "/table": 400, "pipe": 400, ".docker": 400, "loop": 404, "missing": 404, "login/x": 404,
	} {
		for _, route := range []string{"/files/content", "/files/download"} {
			got := m.do("GET", "/v1/tasks/"+m.task+route+"?path="+path, "")
			require.Equal(t, status, got.status, "%s of %s: %s", route, path, got.body)
		}
	}
	m.do("GET", "/v1/tasks/"+m.task+"/files?path=secrets", "").problem(http.StatusForbidden)
	m.do("GET", "/v1/tasks/"+m.task+"/files?path=db", "").problem(http.StatusBadRequest)
}

func TestOverlay_DownloadOfAReplacedFileFails(t *testing.T) {
	t.Parallel()
	m := beginMerged(t)
	for _, name := range []string{"old", "new"} {
		m.write(name, "")
		require.NoError(t, os.Truncate(filepath.Join(m.dir, name), 1<<30)) // more than sockets buffer
	}
	body, err := m.DownloadFile(ctx, m.task, "old")
	require.NoError(t, err)
	defer body.Close()
	require.NoError(t, os.Rename(filepath.Join(m.dir, "new"), filepath.Join(m.dir, "old")))
	_, err = io.Copy(io.Discard, body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

func TestOverlay_WithoutTheExecutor(t *testing.T) { bubble.Run(t, testOverlay_WithoutTheExecutor) }
func testOverlay_WithoutTheExecutor(t *testing.T) {
	w := begin(t, func(w *world) { w.options.MessageExecutor = func(core.MessageExecutor) {} })
	task := w.taskWithOverlay()
	w.mesos.write(task, "result", "written")
	const reason = "only the task's executor sees the files of its artifacts, but the executor of task"
	require.Contains(t, w.do("GET", "/v1/tasks/"+task+"/files", "").problem(http.StatusBadGateway).Detail, reason)
	require.Contains(t, w.do("GET", "/v1/tasks/"+task+"/files/content?path=app.pex", "").
		problem(http.StatusBadGateway).Detail, reason, "the file may exist")
	require.Equal(t, "written", w.do("GET", "/v1/tasks/"+task+"/files/content?path=result", "").body)
	require.Equal(t, "written", w.do("GET", "/v1/tasks/"+task+"/files/download?path=result", "").body)
	list, err := w.AvailableFiles(ctx, task, "")
	require.NoError(t, err)
	require.Len(t, list.Items, 1)
	require.Contains(t, list.Incomplete, reason)

	w.end(task, 0)
	list, err = w.AvailableFiles(ctx, task, "")
	require.NoError(t, err)
	require.Len(t, list.Items, 1)
	require.Empty(t, list.Incomplete)
}
