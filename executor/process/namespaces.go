package process

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// JoinNamespaces moves the calling thread, which must be locked, to namespaces of a process or thread. Their kinds are
// named as in /proc/PID/ns. "mnt" also changes the root and the working directory, and "pid" affects only children.
func JoinNamespaces(pid int, kinds ...string) error {
	var files []*os.File
	for _, kind := range kinds { // first, since another mount namespace has another /proc
		f, err := os.Open(procDir(pid) + "/ns/" + kind)
		if err != nil {
			return err
		}
		defer f.Close()
		files = append(files, f)
	}
	err := unix.Unshare(unix.CLONE_FS)
	for _, f := range files {
		err = errors.Join(err, unix.Setns(int(f.Fd()), 0))
	}
	return os.NewSyscallError("setns", err)
}

// IsExiting reports whether the process has begun to exit. PID 1 is Done only after the rest of its namespace.
func (p *Process) IsExiting() bool {
	_, err := os.Readlink(procDir(p.Pid) + "/ns/mnt")
	return errors.Is(err, os.ErrNotExist)
}

// openPIDNamespace opens the PID namespace of a child, or for nil that of the executor.
func openPIDNamespace(p *Process) (*os.File, error) {
	if p == nil {
		return os.Open("/proc/self/ns/pid")
	}
	select {
	case <-p.done: // another process may have its PID
		return nil, fmt.Errorf("process %d has exited", p.Pid)
	default:
		return os.Open(procDir(p.Pid) + "/ns/pid")
	}
}

func (s *childScript) addNamespaces(attr *ChildAttr) {
	s.step = "create a PID namespace"
	s.add(unix.SYS_PRCTL, unix.PR_SET_DUMPABLE, 0) // until exec, the child has the executor's memory and files
	switch {
	case attr.newPID && attr.JoinsPID: // only a member of a namespace can nest another in it
		s.add(unix.SYS_CLONE, unix.CLONE_NEWPID|unix.CLONE_PARENT|uintptr(unix.SIGCHLD))
		s.add(unix.SYS_FCNTL, s.result.Fd(), unix.F_SETOWN, 1)
	case attr.newPID:
		s.cloneFlags |= unix.CLONE_NEWPID
	}
	if attr.ownProc {
		s.cloneFlags |= unix.CLONE_NEWNS
		s.addProc(attr.Capabilities == AllCapabilities)
	}
}

// nestedPID returns the PID of the process that the child has cloned, or 0. That process knows only its PID 1. It has
// made itself the owner of the pipe, and the kernel translates an owner's PID for whoever asks.
func (s *childScript) nestedPID() int {
	pid, _ := unix.FcntlInt(s.result.Fd(), unix.F_GETOWN, 0)
	return max(pid, 0)
}

// The parts of /proc that Docker and Mesos protect, since they belong to the machine.
var (
	readOnlyProc = []string{"bus", "fs", "irq", "sys", "sysrq-trigger"}
	maskedProc   = []string{
		"acpi", "asound", "interrupts", "kcore", "key-users", "keys", "latency_stats", "sched_debug", "scsi",
		"timer_list", "timer_stats",
	}
)

// addProc covers /proc with that of the child's PID namespace.
func (s *childScript) addProc(privileged bool) {
	s.step = "mount /proc"
	text := func(t string) uintptr { return pin(s, &append([]byte(t), 0)[0]) }
	mount := func(source, target string, flags uintptr) { // a source that is no path is also the type
		s.add(unix.SYS_MOUNT, text(source), text(target), text(source), flags)
	}
	const restricted = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	mount("", "/proc", unix.MS_PRIVATE)
	mount("proc", "/proc", restricted)
	if privileged {
		return
	}
	for _, name := range readOnlyProc {
		if path := "/proc/" + name; unix.Access(path, unix.F_OK) == nil {
			mount(path, path, unix.MS_BIND)
			mount("", path, unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY|restricted)
		}
	}
	for _, name := range maskedProc {
		switch info, err := os.Stat("/proc/" + name); {
		case err != nil:
		case info.IsDir():
			mount("tmpfs", "/proc/"+name, unix.MS_RDONLY)
		default:
			mount(os.DevNull, "/proc/"+name, unix.MS_BIND)
		}
	}
}

// OpenProgram returns a path by which children can execute a program, whichever files they see. It stays valid.
func OpenProgram(path string) (string, error) {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", fmt.Errorf("open %s: %w", path, err)
	}
	defer unix.Close(fd)
	const aboveStreams = 4 // which a child replaces
	kept, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, aboveStreams)
	return fmt.Sprint("/proc/self/fd/", kept), err
}
