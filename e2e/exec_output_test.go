package e2e

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
)

const sleeperJob = `
job: JOB
kind: service
command: sleep 1000
ready: {after: 100ms}
resources: {cpus: 0.05, memory: 32MiB}
`

// Mesos copies a session's output to the sandbox, which viewers can read and which counts against the task's disk limit.
func TestExec_LeavesNoOutputInTheSandbox(t *testing.T) {
	withAndWithoutImage(t, begin, func(w *world, imageLine string) {
		w.must("deploy", w.file("app", imageLine+sleeperJob))
		lines := w.following("exec", w.job("app")+"/0", "--", "sh", "-c", "echo hunter$((1+1)) >&2; echo hunter$((1+1)); exec sleep 1000")
		w.awaitLine(lines, "hunter2")
		task, err := w.Task(w.ctx, w.tasks(w.job("app"))[0].ID)
		require.NoError(w, err)
		sessions, err := filepath.Glob(filepath.Join(task.Sandbox, "containers", "*"))
		require.NoError(w, err)
		require.Len(w, sessions, 1)
		require.NoError(w, filepath.WalkDir(task.Sandbox, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				content, _ := os.ReadFile(path)
				require.NotContains(w, string(content), "hunter2", path)
			}
			return err
		}))
	})
}

// The agent keeps writing to the unlinked files, which must not fill its disk.
func TestExec_OutputDoesNotAccumulateOnTheAgent(t *testing.T) {
	w := begin(t)
	w.must("deploy", w.file("app", sleeperJob))
	lines := w.following("exec", w.job("app")+"/0", "--", "sh", "-c", "seq 100000; echo end; exec sleep 1000")
	w.awaitLine(lines, "end")
	task := w.tasks(w.job("app"))[0].ID
	w.await(w.job("app"), "the agent's copy of the output is empty", func() bool {
		descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
		for _, fd := range descriptors {
			if name, _ := os.Readlink(fd); strings.Contains(name, "/"+task+"/runs/") && strings.HasSuffix(name, "/stdout (deleted)") {
				info, err := os.Stat(fd)
				return err == nil && info.Size() == 0
			}
		}
		return false
	})
}

func TestExec_TerminalHasAName(t *testing.T) {
	withAndWithoutImage(t, begin, func(w *world, imageLine string) {
		w.must("deploy", w.file("app", imageLine+sleeperJob))
		master, slave := openTerminal(w.T)
		defer master.Close()
		defer slave.Close()
		out := program.NewLines()
		go func() { _, _ = io.Copy(out, master) }() // until the terminal is closed
		c := bounded(w, built.perigee, "exec", w.job("app")+"/0", "--", "sh", "-c", `echo "by name" > "$(tty)"`)
		c.Env, c.Stdin, c.Stdout, c.Stderr = program.Environment(w.url), slave, slave, slave
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		require.NoError(w, c.Run(), out)
		w.awaitLine(out, "by name")
	})
}

func TestExec_ReportsProcessesThatItKills(t *testing.T) {
	w := begin(t)
	w.must("deploy", w.file("app", sleeperJob))
	r := w.cli("exec", w.job("app")+"/0", "--", "sh", "-c", "nohup sleep 1000 >/dev/null 2>&1 & echo $!")
	require.Zero(w, r.code)
	require.Contains(w, r.errors, "killed the processes that the command left running")
	var pid int
	_, err := fmt.Sscan(r.out, &pid)
	require.NoError(w, err)
	w.await(w.job("app"), "the process has ended", func() bool { return !program.Alive(pid) })
}
