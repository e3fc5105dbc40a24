package executor_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

const countFiles = "cat padding/* | wc -c"

func TestCleanedCache_RunDoesNotSucceedWithMissingFiles(t *testing.T) {
	t.Parallel()
	bothMethods(t, func(t *testing.T, setCopy *bool, method api.ArtifactMethod) {
		a, _ := largeArchive(t, nil)
		a.Copy = setCopy
		cache := publicTempDir(t)
		r := start(t, asNobodyWith(definition(pause+"; "+countFiles), a), withCache(cache))
		r.awaitPause()
		mustRun(t, "find", cache, "-name", "7?", "-delete")
		require.Equal(t, "100\n", start(t, asNobodyWith(definition(countFiles), a), withCache(cache)).output())
		r.resume()
		if method == api.ArtifactsCopy {
			require.Equal(t, "100\n", r.output())
		} else {
			require.Contains(t, r.await("FAILED").Message, "app.tar.gz: its files in the agent's cache were deleted")
		}
	})
}

func TestCleanedCache_IsReportedForRunningServices(t *testing.T) {
	t.Parallel()
	a, _ := largeArchive(t, nil)
	cache := publicTempDir(t)
	mounted := start(t, asNobodyWith(definition(pause), a), withCache(cache))
	d := asNobodyWith(definition(pause), a)
	d.Run = "run-1"
	mountedRun := start(t, d, withCache(cache))
	a.Copy = nil
	start(t, asNobodyWith(definition("touch $PEX_ROOT/module.py"), a), withCache(cache)).output()
	pex := start(t, asNobodyWith(definition(pause), a), withCache(cache))
	mounted.awaitPause()
	mountedRun.awaitPause()
	pex.awaitPause()
	mustRun(t, "find", cache, "-type", "f", "-delete")

	const advice = "exclude executor.cache_dir from cleaners, or set copy: true"
	require.Contains(t, mountedRun.await("FAILED").Message, advice)
	asksForReplacement := func(s status) bool { return s.State == "TASK_RUNNING" && s.report.Expires != "" }
	// This task has lost its PEX_ROOT too, and may report that first.
	mounted.awaitMatch("a request because of the artifact", func(s status) bool {
		return asksForReplacement(s) && strings.Contains(s.report.Expires, advice)
	})
	mounted.agent.kill("task-1", -1)
	mounted.await("KILLED")
	pex.awaitMatch("a request", asksForReplacement)
	const warning = "files were deleted from PEX_ROOT"
	pex.eventually("a warning", func() bool { return strings.Contains(pex.file("logs/stderr"), warning) })
	pex.resume()
	require.Contains(t, pex.await("FINISHED").Message, warning)
}

func TestCleanedCache_PEXIsUnpackedAgain(t *testing.T) {
	t.Parallel()
	app, cache := unpackedPEX(t, 1, 1), publicTempDir(t)
	start(t, withArtifact(pause, app), withCache(cache)).awaitPause() // keeps the first PEX_ROOT in use
	for range 3 {
		_, code := start(t, withArtifact("./app.pex", app), withCache(cache)).startOf()
		require.True(t, strings.HasPrefix(code, cache), code)
		mustRun(t, "find", cache, "-name", "app.py", "-delete")
	}
}

func TestCleanedCache_WhileTheUnpackingTaskRuns(t *testing.T) {
	t.Parallel()
	app, cache := writeArtifact(t, 1), publicTempDir(t)
	r := start(t, withArtifact("mkdir -p unpacked/a unpacked/b; mv unpacked $PEX_ROOT; "+pause, app), withCache(cache))
	r.awaitPause()
	r.eventually("the executor has seen the files", func() bool {
		return exec.Command("grep", "-rq", "--include=*.dirs", "unpacked/b", cache).Run() == nil
	})
	mustRun(t, "find", cache, "-name", "b", "-delete")
	r.resume()
	r.output()
	require.Equal(t, 1, strings.Count(r.file("logs/stderr"), "files were deleted from PEX_ROOT"))
	require.Empty(t, start(t, withArtifact(`ls "$PEX_ROOT"`, app), withCache(cache)).output())
}

func TestCleanedCache_WarmContainerGetsANewPEXRoot(t *testing.T) {
	t.Parallel()
	cache := filepath.Join(publicTempDir(t), "cache")
	const command = "touch $PEX_ROOT/module.py"
	r := start(t, batch("task-1", command), withCache(cache))
	r.awaitEnd("task-1")
	require.NoError(t, os.RemoveAll(cache))
	r.launchNext(batch("task-2", command))
	require.Equal(t, "TASK_FINISHED", r.awaitEnd("task-2").State)
}

func TestFullCache_PEXUnpacksIntoTheSandbox(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	cache := publicTempDir(t)
	require.NoError(t, syscall.Mount("tmpfs", cache, "tmpfs", 0, "mode=755,size=1m"))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(cache, syscall.MNT_DETACH)) })
	r := start(t, asNobodyWith(definition("./app.pex"), unpackedPEX(t, 2, 1<<20)), withCache(cache))
	_, code := r.startOf()
	require.True(t, strings.HasPrefix(code, r.sandbox), code)
}
