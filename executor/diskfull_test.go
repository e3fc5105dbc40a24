package executor_test

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// smallDisk returns a tmpfs with limits, such as size=1m.
func smallDisk(t *testing.T, limits string) string {
	testenv.RequireMounts(t)
	disk := publicTempDir(t)
	require.NoError(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "mode=755,"+limits))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	return disk
}

// Mesos can delete the files of finished runs only once their executor has exited.
func TestFullDisk_ExecutorExitsBeforeItsRunsFillIt(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t, "size=10m")
	garbage := filepath.Join(disk, "garbage")
	require.NoError(t, os.WriteFile(garbage, make([]byte, 8<<20), 0o600))
	r := start(t, batch("task-0", "true"), option{parent: disk})
	require.True(t, r.awaitEnd("task-0").report.Lingers, "what others have left on the disk does not count")
	require.NoError(t, os.Remove(garbage))

	runs := 0
	for lingers := true; lingers; {
		runs++
		task := fmt.Sprint("task-", runs)
		r.launchNext(batch(task, "head -c 1M /dev/zero > result"))
		end := r.awaitEnd(task)
		require.Equal(t, "TASK_FINISHED", end.State, end.Message)
		lingers = end.report.Lingers
	}
	require.Equal(t, 0, r.exit())
	require.Equal(t, 6, runs, "half of the 9 MiB that were free after the first of them")
}

func TestFullDisk_HooksRunWithoutTheirLogs(t *testing.T) {
	t.Parallel()
	d := withHooks(definition("mkdir scratch; while mkdir scratch/$((n += 1)); do :; done; exit 3"),
		api.Hook{Command: "echo no bucket >&2; exit 2"},
		api.Hook{Command: "echo cleaning; rm -r scratch"})
	r := start(t, d, option{parent: smallDisk(t, "size=1m,nr_inodes=100")})
	require.Equal(t, 0, r.exit())
	require.Equal(t, "x failed, y finished", r.states())
	require.NoDirExists(t, r.sandbox+"/scratch")
	require.Regexp(t, "; hook x: exited with status 2 .*: no bucket; its output was dropped: .*no space left on device"+
		"; hook y: its output was dropped: .*no space left on device$", r.await("FAILED").Message)
}

// Neither the log nor the executor's own can say so.
func TestFullDisk_LastMessageReportsDroppedOutput(t *testing.T) {
	t.Parallel()
	d := definition("cat /dev/zero > scratch 2> /dev/null; echo result")
	r := start(t, d, option{parent: smallDisk(t, "size=1m")})
	require.Contains(t, r.await("FINISHED").Message,
		"; the last 7 bytes of its stdout were dropped: no space left on device")
}

func TestFullDisk_CacheYieldsWithoutANewArtifact(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t, "size=2m")
	cache := disk + "/cache"
	idle, used := writeArtifact(t, 500<<10), writeArtifact(t, 10<<10)
	for _, a := range []api.Artifact{idle, used} {
		start(t, asNobodyWith(definition("true"), a), withCache(cache)).output()
	}
	locks, _ := filepath.Glob(cache + "/trees/*.lock")
	for _, lock := range locks {
		require.NoError(t, os.Chtimes(lock, time.Time{}, time.Now().Add(-time.Hour)))
	}
	require.NoError(t, os.WriteFile(disk+"/garbage", make([]byte, 1380<<10), 0o600))

	r := start(t, asNobodyWith(definition("true"), used), withCache(cache), option{parent: disk})
	r.output()
	require.True(t, r.artifacts().Cached)
	trees, _ := filepath.Glob(cache + "/trees/*/files")
	require.Len(t, trees, 1)
	require.Contains(t, trees[0], used.SHA256)
}

// Only the files in .logs are uploaded. In a tmpfs, a link takes an inode.
func TestFullDisk_LogIsLinkedOnceThereIsRoom(t *testing.T) {
	t.Parallel()
	d := definition(`mkdir scratch; while mkdir scratch/$((n += 1)) 2> /dev/null; do :; done; rmdir scratch/1
		echo first; echo second; until grep -qs second logs/stdout; do sleep 0.01; done; rm -r scratch`)
	d.Spec.Logs = &api.Logs{Size: 10, Keep: 2}
	r := start(t, d, option{parent: smallDisk(t, "size=1m,nr_inodes=30")})
	require.Equal(t, "second\n", r.output())
	require.Equal(t, "first\nsecond\n", r.file(".logs/stdout.0")+r.file(".logs/stdout.6"))
}
