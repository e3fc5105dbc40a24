package enter

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// Exit statuses for a command that cannot be started. 125 means that entering the task failed; 126 and 127 are as in
// shells.
const (
	statusRejected = 125
	statusNoAccess = 126
	statusNotFound = 127
)

// Verb is the first argument of the wrapper. The others are the task's ID, and the command with its arguments.
const Verb = "exec"

// IsInvocation reports whether perigee-executor was started with these arguments to enter a task.
func IsInvocation(args []string) bool {
	return len(args) > 0 && (args[0] == Verb || args[0] == agentVerb || args[0] == agentVerbInImage)
}

// Main runs a command as a process of a task, and returns its exit status, or 128+signal.
func Main(args []string) int {
	if len(args) < 3 {
		fmt.Fprintf(os.Stderr, "perigee-executor %s needs a task and a command\n", args[0])
		return statusRejected
	}
	runtime.LockOSThread() // namespaces belong to a thread, and the command inherits those of this one
	status, err := run(args[0], args[1], args[2:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return statusRejected
	}
	return status
}

func run(verb, task string, command []string) (status int, err error) {
	attrs, err := readAttrs(verb, task)
	if err == nil && attrs.network != nil {
		err = process.JoinNetwork(attrs.network)
	}
	if err != nil {
		return 0, err
	}
	if id := os.Getenv(api.SessionVariable); id != "" && attrs.Sandbox != "" {
		copies, err := unlinkCopies(attrs.Sandbox, id)
		if err != nil {
			return 0, err
		}
		done := make(chan struct{})
		defer close(done)
		go truncateCopies(copies, done)
	}
	if attrs.Beside != 0 {
		return runInContainer(attrs, task, command)
	}
	if attrs.Mounts != 0 {
		if err := process.JoinNamespaces(attrs.Mounts, "mnt"); err != nil {
			return 0, fmt.Errorf("enter the sandbox of task %s: %w", task, err)
		}
	}
	s, err := newSession(attrs)
	if err != nil {
		return 0, err
	}
	fmt.Fprint(os.Stderr, api.EnteredTask)
	return s.run(command), nil
}

// runInContainer starts a second wrapper in the task's namespaces. A process cannot move to another PID namespace, and
// inherits orphans only in its own.
func runInContainer(attrs procAttrs, task string, command []string) (status int, err error) {
	program, programErr := process.OpenProgram("/proc/self/exe")
	r, w, pipeErr := os.Pipe()
	err = errors.Join(programErr, pipeErr, process.JoinNamespaces(attrs.Beside, "mnt", "pid", "ipc", "uts"))
	if err != nil {
		return 0, fmt.Errorf("enter the container of task %s: %w", task, err)
	}
	attr := process.ChildAttr{JoinsPID: true}
	attr.Files, attr.Sys = []uintptr{0, 1, 2, r.Fd()}, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	pid, err := process.ForkExec(program, append([]string{os.Args[0], Verb, task}, command...), &attr)
	if err != nil {
		return 0, fmt.Errorf("start a process in task %s: %w", task, err)
	}
	r.Close()
	attrs.Beside = 0
	_ = json.NewEncoder(w).Encode(attrs) // fails only if the wrapper has ended
	w.Close()
	exit, err := process.WaitFor(pid)
	return exit.Code(), err
}

// session is one command inside of a task.
type session struct {
	procAttrs
	terminal *terminal // nil without one
}

// newSession gives this process the limits of a task, and prepares to start a command there.
func newSession(attrs procAttrs) (s *session, err error) {
	s = &session{procAttrs: attrs}
	if s.Confined {
		if err := process.EnterDir(s.Dir); err != nil {
			return nil, err
		}
		s.Dir = ""
	}
	if term.IsTerminal(0) {
		s.terminal, err = openTerminal(attrs.User)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(attrs.Env, func(v string) bool { return strings.HasPrefix(v, "TERM=") }) {
			s.Env = append(s.Env, "TERM=xterm") // as in Docker: other terminal types may lack a terminfo entry
		}
	} else if err := chownPipes(attrs.User); err != nil {
		return nil, err
	}
	if attrs.Core != nil {
		if err := unix.Setrlimit(unix.RLIMIT_CORE, attrs.Core); err != nil {
			return nil, fmt.Errorf("limit core dumps: %w", err)
		}
	}
	if _, err := os.Stat(attrs.Dir); err != nil {
		return nil, err
	}
	return s, process.SetNonDumpable() // the environment can have the executor's token
}

// chownPipes gives user the wrapper's pipes, so that the command can open them by name, such as /dev/stderr.
func chownPipes(user process.User) (err error) {
	for _, f := range []*os.File{os.Stdin, os.Stdout, os.Stderr} {
		if info, statErr := f.Stat(); statErr == nil && info.Mode()&os.ModeNamedPipe != 0 {
			err = errors.Join(err, user.Chown(f))
		}
	}
	return err
}

// run runs a command, and returns its status.
func (s *session) run(command []string) int {
	stderr := os.Stderr
	if s.terminal != nil {
		stderr = s.terminal.command
		defer s.terminal.flush()
	}
	pid, err := s.start(command)
	switch {
	case errors.Is(err, unix.ENOENT):
		fmt.Fprintf(stderr, "%s: not found\n", command[0])
		return statusNotFound
	case err != nil:
		fmt.Fprintf(stderr, "%s: %v\n", command[0], err)
		return statusNoAccess
	}
	exit, err := process.WaitFor(pid)
	if err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", command[0], err)
		return statusRejected
	}
	if process.KillOrphans() {
		fmt.Fprintln(stderr, "perigee exec: killed the processes that the command left running; "+
			"keep the command running for as long as you need them")
	}
	return exit.Code()
}

// start starts a command. Like a shell, it searches the task's PATH.
func (s *session) start(command []string) (pid int, err error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return 0, fmt.Errorf("become a subreaper: %w", err)
	}
	attr := &process.ChildAttr{Rlimits: s.Rlimits, Confined: s.Confined, Capabilities: s.Capabilities}
	attr.Dir, attr.Env, attr.Files = s.Dir, s.Env, []uintptr{0, 1, 2}
	attr.Sys = &syscall.SysProcAttr{Credential: s.User.Credential(s.Confined)}
	if s.terminal != nil {
		fd := s.terminal.command.Fd()
		attr.Files, attr.Sys.Setsid, attr.Sys.Setctty = []uintptr{fd, fd, fd}, true, true
	}
	name := command[0]
	if strings.Contains(name, "/") {
		return process.ForkExec(name, command, attr)
	}
	err = unix.ENOENT
	for _, v := range s.Env {
		path, ok := strings.CutPrefix(v, "PATH=")
		if !ok {
			continue
		}
		for _, dir := range filepath.SplitList(path) {
			if !filepath.IsAbs(dir) {
				dir = filepath.Join(s.Dir, dir)
			}
			program := filepath.Join(dir, name)
			if _, statErr := os.Stat(program); statErr != nil {
				continue
			}
			if pid, err = process.ForkExec(program, command, attr); err == nil {
				return pid, nil
			}
		}
	}
	return 0, err
}
