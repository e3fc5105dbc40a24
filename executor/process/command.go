package process

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Command is a process to start. It leads its own process group, but stays in the executor's session,
// because Mesos's posix launcher kills processes by session.
type Command struct {
	Name   string   // the name under which Watch reports its usage; "" for no report
	Args   []string // the first is the program's absolute path, unless Path is set
	Path   string
	Dir    string
	Env    []string
	User   User
	Stdin  *os.File // nil means /dev/null, as for Stdout and Stderr
	Stdout *os.File
	Stderr *os.File
	Extra  *os.File // descriptor 3; nil for none
	// Terminal gives the process a session of its own, with Stdin as its controlling terminal.
	Terminal bool
	// Limit is the memory limit that it shares with the task's other processes, nil for none.
	Limit *MemoryLimit
	// Container is a thread in the task's mount namespace, or nil if that is the executor's. See IsConfined.
	Container *Thread
	// Beside is the process whose PID namespace it joins in a Container, nil for the executor's. With PID1, it gets a
	// new namespace inside that one.
	Beside *Process
	PID1   bool
	// InImage and IsShellLine decide which processes get the stop signal.
	InImage, IsShellLine bool
	// StopSignal asks the program to exit, 0 for the default; see Process.Stop.
	StopSignal syscall.Signal
	Isolation
}

// Isolation has the settings that all processes of a task share, in whichever container they run.
type Isolation struct {
	Capabilities Capabilities // of root in a Container
	Rlimits      []Rlimit
	Network      *Network // nil for the executor's
}

// IsConfined reports whether the process is limited to Capabilities, and has a /proc of its own.
func (command Command) IsConfined() bool { return command.Container != nil && command.InImage }

// fork starts the command in its container. Run blocks meanwhile, so the process cannot be reaped before Run has
// registered it.
func (command Command) fork(null *os.File) (pid int, err error) {
	if !command.IsConfined() {
		err = command.Container.Do(func() error {
			pid, err = forkExec(command, null)
			return err
		})
		return pid, err
	}
	namespace, err := openPIDNamespace(command.Beside)
	if err != nil {
		return 0, err
	}
	defer namespace.Close()
	err = command.Container.Do(func() error {
		own, err := os.OpenFile(os.DevNull, os.O_RDWR, 0) // entrypoints change the owner of /dev/stdin
		if err != nil {
			return err
		}
		defer own.Close()
		err = os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWPID))
		if err = errors.Join(err, EnterDir(command.Dir)); err == nil {
			pid, err = forkExec(command, own)
		}
		return err
	})
	return pid, err
}

func forkExec(command Command, null *os.File) (int, error) {
	attr, err := command.attributes(null)
	if err != nil {
		return 0, err
	}
	if command.Network != nil {
		leave, err := command.Network.enter()
		if err != nil {
			return 0, err
		}
		defer leave()
	}
	if command.Limit != nil {
		leave, err := command.Limit.enter()
		if err != nil {
			return 0, err
		}
		defer leave()
	}
	path := cmp.Or(command.Path, command.Args[0])
	pid, err := ForkExec(path, command.Args, attr)
	if err != nil {
		return 0, fmt.Errorf("start %s as %s in %s: %w",
			path, command.User.Name, command.Dir, ExplainExecError(path, err))
	}
	return pid, nil
}

// attributes returns the attributes of the process, and lets it open its standard streams by name.
func (command Command) attributes(null *os.File) (*ChildAttr, error) {
	files := []uintptr{null.Fd(), null.Fd(), null.Fd()}
	for i, f := range []*os.File{command.Stdin, command.Stdout, command.Stderr} {
		if f == nil {
			continue
		}
		if err := command.share(f); err != nil {
			return nil, err
		}
		files[i] = f.Fd()
	}
	if command.Extra != nil {
		files = append(files, command.Extra.Fd())
	}
	confined := command.IsConfined()
	attr := &ChildAttr{Rlimits: command.Rlimits, Confined: confined, Capabilities: command.Capabilities}
	if confined {
		attr.JoinsPID, attr.newPID = command.Beside != nil, command.PID1
		attr.ownProc = attr.JoinsPID || attr.newPID
	} else {
		attr.Dir = command.Dir
	}
	leadsSession := command.Terminal || attr.newPID
	attr.Env, attr.Files, attr.Sys = command.Env, files, &syscall.SysProcAttr{
		Setpgid:    !leadsSession, // a session's leader also leads a process group
		Setsid:     leadsSession,
		Setctty:    command.Terminal,
		Pdeathsig:  syscall.SIGKILL,
		Credential: command.User.Credential(confined),
	}
	return attr, nil
}

// share gives a stream to the command's user. Root in an image often switches to another user, so its pipes are open
// to all. They have no name outside the /proc directories of their processes, which others cannot enter.
func (command Command) share(stream *os.File) error {
	if command.IsConfined() && command.User.UID == 0 {
		if info, err := stream.Stat(); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
			return stream.Chmod(0o666)
		}
	}
	return command.User.Chown(stream)
}

// EnterDir changes the calling thread's working directory to one in the container. A link to /proc/self/fd could
// otherwise start a process in a mount that the executor has hidden, such as the agent's cache.
func EnterDir(dir string) error {
	err := unix.Unshare(unix.CLONE_FS)
	if err == nil {
		err = unix.Chdir(dir)
	}
	if err != nil {
		return fmt.Errorf("enter the working directory %s: %w", dir, err)
	}
	if resolved, err := unix.Getwd(); err != nil || strings.HasPrefix(resolved+"/", "/proc/") {
		return fmt.Errorf("the working directory %s leads out of the container", dir)
	}
	return nil
}
