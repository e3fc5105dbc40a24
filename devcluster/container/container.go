// Package container starts and supervises executor processes like the launchers of Mesos, and recovers them
// after the agent restarts. It also sets up their root file systems and mounts.
//
// Each container has a supervisor, which is this program re-executed (see Supervise). It leads its own session, starts
// the executor in it, forwards signals to it, and writes its wait status to the state directory. So the exit status is
// known even if the executor exits while the agent is down, and the executor does not lead its process group. Mesos's
// mesos-containerizer does the same. A shell would be smaller, but it cannot distinguish exit 137 from SIGKILL.
//
// A thread of the supervisor sets up the container's mount namespace, starts the executor and exits. The namespace
// disappears with the container's last process, so no mounts are left behind.
//
// The agent fetches files into the sandbox and prepares the environment. The package requires Linux 5.3.
package container

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/devcluster/sandbox"
)

// Spec describes a command: either Shell, or Path and Argv.
type Spec struct {
	Sandbox string   // existing working directory, with the logs stdout and stderr
	Shell   string   // command for sh -c
	Path    string   // executable, searched in the sandbox and then in Env's PATH; default Argv[0]
	Argv    []string // all arguments, including the program's name, which is otherwise empty
	Env     []string // NAME=value; the last of several with the same name wins; only PATH has a default
	User    string   // account to run as; empty for this process's own
	// Streams are the command's standard streams. Without them, it has no input, and writes to the sandbox's
	// logs. Start does not close them.
	Streams *Streams `json:"-"`
	// Root, Mounts and Inside require root. Mounts are visible to this container only. Inside, if not 0, is a process
	// whose mount namespace the container joins.
	Root   *Root
	Mounts []Mount
	Inside int
	// Directory is the working directory in an image. Default: the sandbox.
	Directory string
	// Cgroup is the directory of the memory cgroup to start the command in; none if empty.
	Cgroup string
	// StateDir holds the state for Adopt. Each container needs its own. Start creates it if necessary.
	StateDir string
	// CPU is how much CPU time the supervisor consumes before it starts the executor.
	CPU time.Duration
}

// Streams are the standard streams of a command. If they are a terminal, it becomes the controlling terminal.
type Streams struct {
	In, Out, Err *os.File
	Terminal     bool
}

// Mount is a bind mount of a host directory or file in the container. Target must exist, except in an image.
type Mount struct {
	Source, Target string
	Layers         []string // if not nil, a new copy of this image is mounted instead of Source
	ReadOnly       bool
}

// launchConfig is the supervisor's input on stdin.
type launchConfig struct {
	Path     string // searched for if it has no slash
	Argv     []string
	Env      []string
	Owner    *sandbox.Owner
	StateDir string
	CPU      time.Duration
	Input    bool // the command's stdin is open at inputFD
	Terminal bool // stdin is the controlling terminal
	Root     *Root
	Mounts   []Mount
	Inside   int // process whose mount namespace to join; 0 for none
	Cgroup   string
	// Sandbox is a host path, and Directory a path in the container.
	Sandbox, Directory string
}

// supervisorEnv reduces the memory usage of supervisors.
var supervisorEnv = []string{"GOMAXPROCS=1", "GOGC=off"}

var errNotSupervised = errors.New("this program does not call container.Supervise first thing in main")

func (s Spec) config(owner *sandbox.Owner) (launchConfig, error) {
	o := launchConfig{Path: s.Path, Argv: s.Argv, Env: s.Env, Owner: owner, StateDir: s.StateDir, CPU: s.CPU,
		Root: s.Root, Mounts: s.Mounts, Inside: s.Inside, Cgroup: s.Cgroup, Sandbox: s.Sandbox, Directory: s.Directory}
	if o.Directory == "" && s.Root != nil {
		o.Directory = s.Root.Sandbox
	}
	if o.Directory == "" {
		o.Directory = s.Sandbox
	}
	if s.Streams != nil {
		o.Input, o.Terminal = true, s.Streams.Terminal
	}
	switch {
	case s.Shell != "" && (s.Path != "" || len(s.Argv) > 0):
		return o, errors.New("both a shell command and an executable are given; give one")
	case s.Shell != "":
		o.Path, o.Argv = "sh", []string{"sh", "-c", s.Shell}
	case s.Path == "" && len(s.Argv) == 0:
		return o, errors.New("no command is given")
	case s.Path == "":
		o.Path = s.Argv[0]
	case len(s.Argv) == 0:
		o.Argv = []string{""}
	}
	return o, nil
}

// Start starts a container. If it fails, nothing is running. A command that cannot be executed is not an
// error: the executor then exits with wait status 256 (exit 1), and the sandbox's stderr has the reason.
func Start(spec Spec) (*Process, error) {
	p, err := start(spec)
	if err != nil {
		return nil, fmt.Errorf("start container in %s: %w", spec.Sandbox, err)
	}
	return p, nil
}

func start(spec Spec) (*Process, error) {
	if !superviseCalled.Load() {
		return nil, errNotSupervised
	}
	owner, err := sandbox.LookupOwner(spec.User)
	if err != nil {
		return nil, err
	}
	spec.StateDir, err = filepath.Abs(spec.StateDir)
	if err != nil {
		return nil, err
	}
	o, err := spec.config(owner)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(spec.StateDir, 0o700); err != nil {
		return nil, err
	}
	if _, err := os.Lstat(filepath.Join(spec.StateDir, checkpointFile)); err == nil {
		return nil, fmt.Errorf("state directory %s has a container already: %w", spec.StateDir, fs.ErrExist)
	}
	// The supervisor starts the executor only after it has read its config, and the config is sent only after the
	// checkpoint is written. If this process dies at any time, either no executor was started or the next agent finds
	// it.
	child, configPipe, err := startSupervisor(spec, owner)
	if err != nil {
		return nil, err
	}
	p, err := watchNew(child.Pid, o)
	if err == nil {
		if _, err = configPipe.Write(text); err != nil {
			err = fmt.Errorf("send config to the supervisor: %w", err)
		}
	}
	if err = errors.Join(err, configPipe.Close()); err != nil {
		return nil, errors.Join(err, abandon(p, child), removeIfExists(filepath.Join(spec.StateDir, checkpointFile)))
	}
	return p, child.Release() // Process.watch reaps the child, as it also handles adopted ones
}

// abandon kills a supervisor that must not start its executor. It signals through the handle, since a
// wrong pid such as -1 would mean every process.
func abandon(p *Process, child *os.Process) error {
	if err := child.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	if p != nil {
		<-p.Done()
		return errors.Join(p.Close(), child.Release())
	}
	_, err := child.Wait()
	return err
}

func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func startSupervisor(spec Spec, owner *sandbox.Owner) (child *os.Process, configPipe *os.File, err error) {
	stdin, configPipe, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer stdin.Close()
	files := []*os.File{stdin}
	if s := spec.Streams; s != nil {
		files = append(files, s.Out, s.Err, s.In)
	} else {
		for _, name := range []string{"stdout", "stderr"} {
			log, err := sandbox.OpenLog(spec.Sandbox, name, owner)
			if err != nil {
				return nil, nil, errors.Join(err, configPipe.Close())
			}
			defer log.Close()
			files = append(files, log)
		}
	}
	child, err = os.StartProcess("/proc/self/exe", []string{supervisorName, spec.Sandbox}, &os.ProcAttr{
		Dir:   spec.Sandbox,
		Env:   supervisorEnv,
		Files: files,
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("start supervisor: %w", err), configPipe.Close())
	}
	return child, configPipe, nil
}
