package containers

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// mountedArtifact serves an archive with lib/file, and a file big of some bytes. It returns a job's line for it.
func mountedArtifact(w *e2e.World, size int) string {
	return mountedArchive(w, fstest.MapFS{
		"lib/file": {Data: []byte("original\n"), Mode: 0o644}, "big": {Data: make([]byte, size), Mode: 0o644},
	})
}

// mountedArchive serves an archive, and returns a job's line for it.
func mountedArchive(w *e2e.World, files fstest.MapFS) string {
	testenv.RequireMounts(w)
	var archive bytes.Buffer
	writer := tar.NewWriter(&archive)
	require.NoError(w, writer.AddFS(files))
	require.NoError(w, writer.Close())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(archive.Bytes())
	}))
	w.Cleanup(server.Close)
	return fmt.Sprintf("artifacts: [{uri: %s/app.tar, sha256: \"%x\", copy: false}]\n", server.URL,
		sha256.Sum256(archive.Bytes()))
}

func mountedArtifacts(w *containerWorld) {
	job := w.deployApp(w.push(api.KindBatch, w.tools("/bin/mv", "/usr/bin/stat", "/bin/grep"), nil) +
		mountedArtifact(w.World, 1) + `
user: "1234"
read_only_root: true
volumes: [{path: /scratch}]
command: |
  set -e; stat -fc %T .; cat lib/file; echo changed > lib/file; mv lib moved; cat moved/file
  test ! -e tmp/both; echo same > /tmp/both; cat tmp/both; echo scratch > /scratch/file
  test "$(stat -fc %T logs)" != overlayfs; test -e logs/stdout
  ! grep -E 'perigee-(cache|overlay|sandbox-)| /dev .* ext4 ' /proc/self/mountinfo
`)
	for _, task := range e2e.RunsOfOneContainer(w.World, job) {
		require.Equal(w, "overlayfs\noriginal\nchanged\nsame\n", w.Must("logs", task.ID))
	}
}

// The agent has no cache yet, the cache's parent is missing, and an absolute link leads to it.
func firstTaskCreatesTheCache(w *containerWorld) {
	disk, link := w.TempDir(), filepath.Join(w.TempDir(), "link")
	require.NoError(w, os.Symlink(disk, link))
	w.World = w.WithScheduler(w.Cluster.OwnScheduler(w.T, "linked", "--executor-cache-dir", link+"/new/cache").URL)
	w.Cleanup(w.RemoveAll)
	job := w.deployApp(w.push(api.KindBatch, w.tools("/usr/bin/stat", "/bin/grep"), nil) + mountedArtifact(w.World, 1) +
		"command: stat -fc %T .; ! grep perigee-cache /proc/self/mountinfo\n")
	require.Equal(w, "overlayfs\n", w.Must("run", job, "--logs"))
	require.DirExists(w, disk+"/new/cache/trees")
}

func guestsSeeMountedArtifacts(w *containerWorld) {
	guest := w.registry.PushWithLinks("guest:1", w.tools(), nil)
	job := w.deployApp(w.push(api.KindBatch, w.tools("/usr/bin/stat"), nil) + mountedArtifact(w.World, 1) + `
command: stat -fc %T .; cat lib/file
sidecars: [{name: first, on_exit: next, command: echo guest >> lib/file, image: ` + guest + "}]\n")
	require.Equal(w, "overlayfs\noriginal\nguest\n", w.Must("run", job, "--logs"))
}

func TestArtifact_OverlayIsSeenByExecAndChecks(t *testing.T) {
	e2e.WithAndWithoutImage(t, e2e.Begin, execSeesTheOverlay)
}

func TestArtifact_OverlayIsSeenByExecThroughTheAgent(t *testing.T) {
	testtier.Require(t, testtier.All) // the scheduler waits 20 s for the executor
	e2e.WithAndWithoutImage(t, e2e.BeginWithoutPublicURL, execSeesTheOverlay)
}

func execSeesTheOverlay(w *e2e.World, imageLine string) {
	job := w.JobName("app")
	w.Must("deploy", w.JobFile("app", imageLine+mountedArtifact(w, 1)+
		strings.Replace(e2e.SleeperJob, "after: 100ms", "command: {command: test -s lib/file}", 1)))
	require.Equal(w, "original\n", w.Must("exec", job+"/0", "--", "sh", "-c", `read line < lib/file; echo $line`))
	task, err := w.Task(w.Ctx, w.AllTasks(job)[0].ID)
	require.NoError(w, err)
	require.DirExists(w, filepath.Join(task.Sandbox, "logs"))
	require.NoDirExists(w, filepath.Join(task.Sandbox, "lib"), "nothing is copied")
}

func TestArtifact_OverlayKeepsDiskLimitsAndGarbageCollection(t *testing.T) {
	e2e.RequireRealMesos(t)
	t.Parallel()
	c := e2e.StartCluster(t, "overlay", mesostest.Options{Agents: []mesostest.AgentOptions{{Flags: []string{
		"--isolation=posix/cpu,posix/mem,disk/du", "--enforce_container_disk_quota=true",
		"--container_disk_watch_interval=200ms", "--gc_delay=2secs"}}}})
	s, err := c.StartScheduler(t.Context(), "overlay")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("app")
	largerThanTheDisk := mountedArtifact(w, 30<<20)
	w.Must("deploy", w.JobFile("app", largerThanTheDisk+
		strings.Replace(e2e.SleeperJob, "32MiB", "128MiB, disk: 20MiB", 1)+"restart: {min: 1h}\n"))
	agent := c.Real.Agent("127.0.0.1")
	w.Await(job, "the agent has measured the sandbox", func() bool { return e2e.DiskUsed(w, agent) > 0 })
	task, err := w.Task(w.Ctx, w.AllTasks(job)[0].ID)
	require.NoError(t, err)
	require.Equal(t, "running", task.State, "the artifact does not count")

	w.StartCommand("exec", job+"/0", "--", "sh", "-c", "rm -r lib; echo >> big; exec sleep 1000")
	require.Contains(t, w.AwaitFailure(job).Message, "exceeded its disk limit", "a changed file does")
	w.Await(job, "Mesos has removed the killed executor's directory", func() bool {
		_, err := os.Stat(filepath.Dir(task.Sandbox))
		return os.IsNotExist(err)
	})
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	require.NoError(t, err)
	require.NotContains(t, string(mounts), task.ID)
}
