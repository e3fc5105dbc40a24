package tasks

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

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// Viewers can read the sandbox, and it counts against the task's disk limit.
func TestExec_LeavesNoOutputInTheSandbox(t *testing.T) {
	e2e.WithAndWithoutImage(t, e2e.Begin, func(w *e2e.World, imageLine string) {
		w.Must("deploy", w.JobFile("app", imageLine+e2e.SleeperJob))
		lines := w.StartCommand("exec", w.JobName("app")+"/0", "--", "sh", "-c",
			"echo hunter$((1+1)) >&2; echo hunter$((1+1)); exec sleep 1000")
		w.AwaitLine(lines, "hunter2")
		task, err := w.Task(w.Ctx, w.AllTasks(w.JobName("app"))[0].ID)
		require.NoError(w, err)
		requireNoNestedContainers(w, task.Sandbox)
		require.NoError(w, filepath.WalkDir(task.Sandbox, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				content, _ := os.ReadFile(path)
				require.NotContains(w, string(content), "hunter2", path)
			}
			return err
		}))
	})
}

// If an executor cannot reach the scheduler, its agent starts the command, as it does for earlier versions. It copies
// the output to files, which must not fill its disk.
func TestExec_ThroughTheAgent(t *testing.T) {
	testtier.Require(t, testtier.All) // the scheduler waits 20 s for the executor
	e2e.WithAndWithoutImage(t, e2e.BeginWithoutPublicURL, execThroughTheAgent)
}

func execThroughTheAgent(w *e2e.World, imageLine string) {
	w.Must("deploy", w.JobFile("app", imageLine+e2e.SleeperJob))
	lines := w.StartCommand("exec", w.JobName("app")+"/0", "--", "sh", "-c", "echo end; exec sleep 1000")
	w.AwaitLine(lines, "end")
	task := w.AllTasks(w.JobName("app"))[0].ID
	w.Await(w.JobName("app"), "the agent's copy of the output is empty", func() bool {
		descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
		for _, fd := range descriptors {
			if name, _ := os.Readlink(fd); strings.Contains(name, "/"+task+"/runs/") &&
				strings.HasSuffix(name, "/stdout (deleted)") {
				info, err := os.Stat(fd)
				return err == nil && info.Size() == 0
			}
		}
		return false
	})
}

func TestExec_OutputDoesNotCountAgainstTheDiskLimit(t *testing.T) {
	t.Parallel()
	if !mesostest.Enabled() {
		t.Skip("needs real Mesos: devcluster enforces no disk limits")
	}
	c := e2e.StartCluster(t, "disk-limit", mesostest.Options{Agents: []mesostest.AgentOptions{{Flags: []string{
		"--isolation=posix/cpu,posix/mem,disk/du", "--enforce_container_disk_quota=true",
		"--container_disk_watch_interval=200ms"}}}})
	s, err := c.StartScheduler(t.Context(), "disk-limit")
	require.NoError(t, err)
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("app")
	w.Must("deploy",
		w.JobFile("app", strings.Replace(e2e.SleeperJob, "32MiB", "32MiB, disk: 20MiB", 1)+"restart: {min: 1h}\n"))
	agent := c.Real.Agent("127.0.0.1")

	// The file comes last, so a measurement that includes it would also include the output.
	const fileSize = 8_000_000
	session := e2e.BoundedCommand(w, e2e.Built.Perigee, "exec", job+"/0", "--", "sh", "-c",
		fmt.Sprintf("head -c 30000000 /dev/zero; head -c %d /dev/zero > file; exec sleep 1000", fileSize))
	session.Env = program.Environment(w.URL)
	require.NoError(t, session.Start())
	t.Cleanup(func() { _, _ = session.Process.Kill(), session.Wait() })
	w.Await(job, "the agent has measured the file", func() bool {
		return e2e.DiskUsed(w, agent) >= fileSize || w.AllTasks(job)[0].State != "running"
	})
	require.Less(t, e2e.DiskUsed(w, agent), int64(20<<20))
	task := w.AllTasks(job)[0]
	require.Equal(t, "running", task.State, task.Message)

	w.StartCommand("exec", job+"/0", "--", "sh", "-c", "head -c 30000000 /dev/zero > file; exec sleep 1000")
	require.Contains(t, w.AwaitFailure(job).Message, "exceeded its disk limit", "files do count")
}

func TestExec_TerminalHasAName(t *testing.T) {
	e2e.WithAndWithoutImage(t, e2e.Begin, func(w *e2e.World, imageLine string) {
		w.Must("deploy", w.JobFile("app", imageLine+e2e.SleeperJob))
		master, slave := openTerminal(w.T)
		defer master.Close()
		defer slave.Close()
		out := program.NewLines()
		go func() { _, _ = io.Copy(out, master) }() // until the terminal is closed
		c := e2e.BoundedCommand(w, e2e.Built.Perigee, "exec", w.JobName("app")+"/0", "--", "sh", "-c",
			`echo "by name" > "$(tty)"`)
		c.Env, c.Stdin, c.Stdout, c.Stderr = program.Environment(w.URL), slave, slave, slave
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		require.NoError(w, c.Run(), out)
		w.AwaitLine(out, "by name")
	})
}

func TestExec_ReportsProcessesThatItKills(t *testing.T) {
	withAndWithoutDocker(t, func(w *e2e.World) {
		w.Must("deploy", w.JobFile("app", e2e.SleeperJob))
		r := w.CLI("exec", w.JobName("app")+"/0", "--", "sh", "-c", "nohup sleep 1000 >/dev/null 2>&1 & echo $!")
		require.Zero(w, r.Code)
		require.Contains(w, r.Stderr, "killed the processes that the command left running")
		require.False(w, hasProcess(w, w.JobName("app")+"/0", r.Stdout))
	})
}

func TestExec_DaemonsDoNotSurvive(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("app")
	w.Must("deploy", w.JobFile("app", e2e.SleeperJob))
	const daemon = `echo $(setsid sh -c 'echo $$; exec sleep 1000 >/dev/null 2>&1' &) > pid; `
	readPID := func() (pid int) {
		_, err := fmt.Sscan(w.Must("exec", job+"/0", "--", "cat", "pid"), &pid)
		require.NoError(w, err)
		return pid
	}
	require.Contains(w, w.CLI("exec", job+"/0", "--", "sh", "-c", daemon).Stderr, "killed the processes")
	pid := readPID()
	w.Await(job, "the daemon has ended with its command", func() bool { return !program.IsAlive(pid) })

	w.AwaitLine(w.StartCommand("exec", job+"/0", "--", "sh", "-c", daemon+"echo started; exec sleep 1000"), "started")
	pid = readPID()
	require.True(w, program.IsAlive(pid))
	w.Must("kill", w.AllTasks(job)[0].ID)
	w.Await(job, "the daemon has ended with its task", func() bool { return !program.IsAlive(pid) })
}
