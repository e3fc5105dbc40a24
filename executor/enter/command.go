package enter

import (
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
	"github.com/perigee-sched/perigee/executor/nested"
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
	runtime.LockOSThread() // capabilities belong to a thread, and the command inherits those of this one
	s, err := newSession(args[0], args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return statusRejected
	}
	done := make(chan struct{})
	defer close(done)
	go truncateCopies(s.copies, done)
	fmt.Fprint(os.Stderr, api.EnteredTask)
	return s.run(args[2:])
}

// session is one command inside of a task.
type session struct {
	procAttrs
	copies   []*os.File // the agent's copies of the output
	terminal *terminal  // nil without one
}

// newSession gives this process the limits of a task, and prepares to start a command there.
func newSession(verb, task string) (*session, error) {
	attrs, err := readAttrs(verb, task)
	if err != nil {
		return nil, err
	}
	s := &session{procAttrs: attrs}
	if err := s.isolateThread(); err != nil {
		return nil, err
	}
	if id := os.Getenv(api.SessionVariable); id != "" && attrs.Sandbox != "" {
		s.copies, err = unlinkCopies(attrs.Sandbox, id)
		if err != nil {
			return nil, err
		}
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

// isolateThread gives the processes that this thread starts the task's network, files and capabilities.
func (s *session) isolateThread() error {
	if s.network != nil {
		if err := process.JoinNetwork(s.network); err != nil {
			return err
		}
	}
	if s.Guest != 0 {
		if err := nested.JoinMountNamespace(s.Guest); err != nil {
			return fmt.Errorf("enter the sidecar's container: %w", err)
		}
	}
	if !s.Confined {
		return nil
	}
	dir := s.Dir
	s.Dir = "."
	return errors.Join(process.Confine(s.Capabilities), process.EnterDir(dir))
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
	attr := &syscall.ProcAttr{
		Dir: s.Dir, Env: s.Env, Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Credential: s.User.Credential()},
	}
	if s.terminal != nil {
		fd := s.terminal.command.Fd()
		attr.Files, attr.Sys.Setsid, attr.Sys.Setctty = []uintptr{fd, fd, fd}, true, true
	}
	name := command[0]
	if strings.Contains(name, "/") {
		return process.ForkExec(name, command, attr, s.Rlimits)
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
			if pid, err = process.ForkExec(program, command, attr, s.Rlimits); err == nil {
				return pid, nil
			}
		}
	}
	return 0, err
}
