package executor_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/memcg"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// readOnlyCgroup returns options that start an executor in a cgroup with 200 MiB, which it cannot change, and the
// cgroup's parent.
func readOnlyCgroup(t *testing.T) (options []option, parent string) {
	testenv.RequireMounts(t)
	_, parent, _ = memcg.Current()
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil {
		parent = "/sys/fs/cgroup" // with v2, only the root has both processes and children
	}
	dir, err := os.MkdirTemp(parent, "perigee-test-")
	if err != nil {
		t.Skip("needs a writable memory cgroup")
	}
	t.Cleanup(func() { require.NoError(t, os.Remove(dir)) })
	group, err := memcg.Open(dir)
	if err != nil {
		t.Skip("needs a writable memory cgroup")
	}
	defer group.Close()
	require.NoError(t, errors.Join(os.Chmod(dir, 0o755), group.SetLimit(200<<20), group.DisableSwap()))
	if group.Nests() { // as in a read-only mount
		require.NoError(t, os.Chmod(dir+"/cgroup.event_control", 0))
	}
	return []option{
		startedAfter(t, "echo $$ >"+dir+"/cgroup.procs; chown nobody $MESOS_SANDBOX\n"+
			"exec setpriv --reuid=nobody --regid=65534 --clear-groups "+binary),
		{env: []string{"MESOS_DIRECTORY=/runs/" + filepath.Base(dir)}},
	}, parent
}

func TestOOM_WarmContainerWithAnotherLimitIsRejected(t *testing.T) {
	t.Parallel()
	for _, wrong := range []int{100, 300} {
		options, _ := readOnlyCgroup(t)
		r := start(t, batch("task-1", "true"), options...)
		require.True(t, r.awaitEnd("task-1").report.KeepsLimit)
		launch := func(task string, mebibytes int) status {
			r.agent.event(object{"type": "LAUNCH", "launch": object{"task": object{
				"task_id": object{"value": task}, "data": marshal(t, batch(task, "true")),
				"resources": []object{{"name": "mem", "scalar": object{"value": mebibytes}}},
			}}})
			return r.awaitEnd(task)
		}
		require.Equal(t, "TASK_FINISHED", launch("task-2", 200).State)
		rejected := launch("task-3", wrong)
		require.Equal(t, fmt.Sprintf("the container's memory limit is 200MiB instead of %dMiB", wrong), rejected.Message)
		require.False(t, rejected.report.Exited, "its command has run")
		require.Equal(t, 0, r.exit())
	}
}

func TestOOM_IsDetectedFromTheContainersCounter(t *testing.T) {
	t.Parallel()
	// User-mode Linux can panic if a process runs out of memory inside a read of /dev/zero.
	const hog = "dd if=/proc/version of=/dev/null conv=sync bs=900M count=1"
	for _, command := range []string{hog, hog + "; sleep 1000"} {
		options, parent := readOnlyCgroup(t)
		r := start(t, definition("until [ -e go ]; do sleep 0.05; done; "+command), options...)
		// The executor has found its counter by now. It leaves the cgroup, because it cannot be required to survive
		// there: if the first victim's memory is freed late, the kernel kills whatever is left, regardless of scores.
		// Only oom_score_adj -1000 exempts a process, and that needs CAP_SYS_RESOURCE, which this executor lacks, like
		// one in Docker. e2e/containers checks that it survives wherever it can nest a cgroup.
		r.await("RUNNING")
		require.NoError(t, os.WriteFile(parent+"/cgroup.procs", []byte(strconv.Itoa(r.cmd.Process.Pid)), 0))
		r.write("go", "")
		require.Equal(t, 0, r.exit())
		require.Contains(t, r.stderr.String(), "tasks have the container's limits")
		require.Contains(t, r.await("FAILED").Message, "ran out of memory")
	}
}

func TestOOM_IsNotSuspectedOfOtherKills(t *testing.T) {
	t.Parallel()
	options, _ := readOnlyCgroup(t)
	r := start(t, definition("kill -9 $$"), options...)
	require.Equal(t, 0, r.exit())
	require.Contains(t, r.await("FAILED").Message, "killed by SIGKILL after")
}
