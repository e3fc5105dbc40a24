package executor_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// opening returns a task that opens the volume for a spec, and knows of some earlier openings.
func opening(digest string, deploy uint32, launched ...api.VolumeOpening) *api.Definition {
	d := withVolume("echo " + digest + " >>db/starts; cat db/starts")
	d.Volumes[0].Opening = api.VolumeOpening{Digest: digest, Deploy: deploy}
	d.Volumes[0].Known.Launched = launched
	return d
}

func TestVolume_RefusesAnUnknownOpening(t *testing.T) {
	t.Parallel()
	dir, second := publicTempDir(t), api.VolumeOpening{Digest: "v2", Deploy: 2}
	startOn(t, dir, withVolume("true")).output() // records nothing, like an earlier release
	startOn(t, dir, opening("v2", 2)).output()

	unfetched := opening("v3", 3, second)
	unfetched.Spec.Artifacts = []api.Artifact{{URI: "file:///missing"}}
	startOn(t, dir, unfetched).await("FAILED")
	startOn(t, dir, withVolume("true")).output() // like a one-off task

	s := startOn(t, dir, opening("v1", 1, api.VolumeOpening{Digest: "v2", Deploy: 200})).await("FAILED")
	require.Regexp(t, "^volume my-db was last opened by deploy 2, .*`perigee volume accept v-1`$", s.Message)
	require.Equal(t, map[string]api.VolumeOpening{"v-1": second}, s.report.UnknownOpenings)

	require.Equal(t, "v2\nv2\n", startOn(t, dir, opening("v2", 200)).output())
	rollback := opening("v1", 201)
	rollback.Volumes[0].Known.Started = "v2"
	require.Equal(t, "v2\nv2\nv1\n", startOn(t, dir, rollback).output())
}

// detachedDaemon leaves a process without descriptors, variables, a session or a directory of the task.
const detachedDaemon = `bash -c 'for fd in /proc/$$/fd/*; do eval "exec ${fd##*/}>&-"; done
echo $$ >pid; cd /; exec setsid env -i sleep 1000' & wait`

func TestVolume_WaitsForADaemonOfAnEarlierTask_AndForNoOtherProcess(t *testing.T) {
	t.Parallel()
	dir := publicTempDir(t)
	d := withVolume(detachedDaemon)
	d.Volumes[0].ID = "v-" + filepath.Base(dir) // other tests' processes have another mark
	first := startOn(t, dir, d)
	daemon := first.pid("pid")
	t.Cleanup(func() { _ = syscall.Kill(daemon, syscall.SIGKILL) }) // usually gone
	require.NoError(t, first.cmd.Process.Kill())
	first.exit()

	lock, err := os.Open(filepath.Join(dir, "perigee-lock"))
	require.NoError(t, err)
	defer lock.Close()
	backup := exec.Command("sleep", "1000")
	backup.Dir, backup.Stdin = filepath.Join(dir, api.VolumeData), lock
	require.NoError(t, backup.Start())
	t.Cleanup(func() { _ = backup.Process.Kill(); _ = backup.Wait() })
	startOn(t, publicTempDir(t), withVolume("echo $$ >pid; exec sleep 1000")).pid("pid") // another job of the user

	d.Spec.Command = "echo ran"
	second := startOn(t, dir, d)
	s := second.awaitMatch("a reason", func(s status) bool { return strings.HasPrefix(s.Message, "waits for volume") })
	require.Regexp(t, fmt.Sprintf(`kill it on agent-1.example: %d \(\w+\)$`, daemon), s.Message)
	require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
	require.Equal(t, "ran\n", second.output())
}
