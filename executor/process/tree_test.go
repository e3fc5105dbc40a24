package process

import (
	"bufio"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/osthread"
)

func TestWalkDescendants_FindsTheChildrenOfAllThreads(t *testing.T) {
	cmd := exec.Command("sh", "-c", "sleep 1000 & echo $!; wait")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	var want, procs []procStat
	require.NoError(t, osthread.Run(func() error {
		if err := cmd.Start(); err != nil {
			return err
		}
		t.Cleanup(func() {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			_ = cmd.Wait() // killed
		})
		line, err := bufio.NewReader(stdout).ReadString('\n')
		if err != nil {
			return err
		}
		sleep, err := strconv.Atoi(strings.TrimSpace(line))
		if err != nil {
			return err
		}
		want = []procStat{{pid: cmd.Process.Pid, parent: os.Getpid()}, {pid: sleep, parent: cmd.Process.Pid}}
		procs, err = walkDescendants()
		return err
	}))
	var found []procStat
	for _, p := range procs {
		if p := (procStat{pid: p.pid, parent: p.parent}); slices.Contains(want, p) {
			found = append(found, p)
		}
	}
	require.Equal(t, want, found, "each once, and parents first")
}
