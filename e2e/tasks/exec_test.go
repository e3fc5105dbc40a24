package tasks

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

// execTask deploys the job and returns its instance.
func execTask(w *e2e.World) string {
	w.Helper()
	w.Must("deploy", w.JobFile("app", e2e.ExecJob))
	return w.JobName("app") + "/0"
}

// hasProcess reports whether a process exists. pid is in the task's PID namespace.
func hasProcess(w *e2e.World, task, pid string) bool {
	w.Helper()
	return w.Must("exec", task, "--", "sh", "-c", "test -e /proc/"+strings.TrimSpace(pid)+"; echo $?") == "0\n"
}

// A command runs like the task's own processes: as its user, in its directory and with its environment.
func TestExec_RunsLikeTheTask(t *testing.T) {
	withAndWithoutDocker(t, func(w *e2e.World) {
		task := execTask(w)
		about := func(text string) (lines []string, env map[string]bool) {
			lines = strings.Split(strings.TrimSpace(text), "\n")
			env = map[string]bool{}
			for _, v := range lines[2:] {
				env[v] = true
			}
			maps.DeleteFunc(env, func(v string, _ bool) bool { // set by the shell
				return strings.HasPrefix(v, "_=") || strings.HasPrefix(v, "PWD=") || strings.HasPrefix(v, "OLDPWD=")
			})
			return lines[:2], env
		}
		want, wantEnv := about(w.Must("exec", task, "--", "cat", "as"))
		got, gotEnv := about(w.Must("exec", task, "--", "sh", "-c", `id; pwd; tr '\0' '\n' </proc/self/environ`))
		require.Equal(w, want, got)
		require.Equal(w, wantEnv, gotEnv)
		require.True(w, gotEnv["GREETING=hello there"])
		require.True(w, gotEnv["PERIGEE_INSTANCE=0"])
	})
}

// Scripts get the command's output and exit status as they are.
func TestExec_InScripts(t *testing.T) {
	withAndWithoutDocker(t, func(w *e2e.World) {
		task := execTask(w)
		for _, c := range []struct {
			command     string
			code        int
			out, errors string
		}{
			{"echo one; echo two >&2; exit 7", 7, "one\n", "two\n"},
			{"cat /dev/stdin; echo one >/dev/stdout; echo two >/dev/stderr", 0, "one\n", "two\n"},
			{"kill -9 $$", 137, "", ""},
			{"exec no-such-program", 127, "", "sh: 1: exec: no-such-program: not found\n"},
		} {
			r := w.CLI("exec", task, "--", "sh", "-c", c.command)
			require.Equal(w, e2e.Result{Code: c.code, Stdout: c.out, Stderr: c.errors}, r)
		}
		require.Equal(w, e2e.Result{Code: 127, Stderr: "no-such-program: not found\n"},
			w.CLI("exec", task, "no-such-program"))

		sent := make([]byte, 5<<20)
		_, _ = rand.Read(sent)
		c := e2e.BoundedCommand(w, e2e.Built.Perigee, "exec", task, "cat")
		c.Env, c.Stdin = program.Environment(w.URL), bytes.NewReader(sent)
		got, err := c.Output()
		require.NoError(w, err)
		require.True(w, bytes.Equal(sent, got), "%d of %d bytes", len(got), len(sent))
	})
}

// The command ends when its client goes away.
func TestExec_EndsWithItsClient(t *testing.T) {
	withAndWithoutDocker(t, func(w *e2e.World) {
		task := execTask(w)
		c := e2e.BoundedCommand(w, e2e.Built.Perigee, "exec", task, "--", "sh", "-c", "echo $$; exec sleep 1000")
		out := program.NewLines()
		c.Env, c.Stdout = program.Environment(w.URL), out
		require.NoError(w, c.Start())
		line, err := out.Await(w.Ctx, "")
		require.NoError(w, err)
		require.True(w, hasProcess(w, task, line))
		require.NoError(w, c.Process.Kill())
		_ = c.Wait() // killed
		w.Await(w.JobName("app"), "the command has ended", func() bool { return !hasProcess(w, task, line) })
	})
}

// With a terminal, the command has one: with its size, and Ctrl-C. Afterwards, the user's terminal is as it was.
func TestExec_OnATerminal(t *testing.T) {
	withAndWithoutDocker(t, func(w *e2e.World) {
		task := execTask(w)
		master, slave := openTerminal(w.T)
		defer master.Close()
		resize := func(columns uint16) {
			require.NoError(w,
				unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 33, Col: columns}))
		}
		resize(101)
		before, err := unix.IoctlGetTermios(int(slave.Fd()), unix.TCGETS)
		require.NoError(w, err)
		out := program.NewLines()
		go func() { _, _ = io.Copy(out, master) }() // until the terminal is closed
		c := e2e.BoundedCommand(w, e2e.Built.Perigee, "exec", task)
		c.Env, c.Stdin, c.Stdout, c.Stderr = program.Environment(w.URL), slave, slave, slave
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		require.NoError(w, c.Start())
		say := func(text, response string) {
			w.Helper()
			_, err := master.WriteString(text)
			require.NoError(w, err)
			w.AwaitLine(out, response)
		}
		say("echo size $(stty size) $TERM\r", "size 33 101 xterm")
		resize(120)
		say("until stty size | grep 33.120; do sleep 0.1; done\r", "33 120")
		// The terminal echoes input before the shell has read it. Only a program's own output shows that it is in
		// the foreground.
		say("tr a-z A-Z\rforeground\r", "FOREGROUND")
		say("\x03", "^C") // the shell ends this line when tr has exited
		say("echo status $?\r", "status 130")
		say("test -t 0 && echo it is $((1+1))\r", "it is 2")
		say(`echo by name $((1+2)) >"$(tty)"`+"\r", "by name 3")
		say("exit 9\r", "exit 9")
		_ = c.Wait() // for its status
		require.Equal(w, 9, c.ProcessState.ExitCode())
		after, err := unix.IoctlGetTermios(int(slave.Fd()), unix.TCGETS)
		require.NoError(w, err)
		require.Equal(w, before, after)
		slave.Close()
	})
}

func openTerminal(t *testing.T) (master, slave *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("there are no pseudo terminals: %v", err)
	}
	require.NoError(t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	slave, err = os.OpenFile(filepath.Join("/dev/pts", fmt.Sprint(n)), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	return master, slave
}
