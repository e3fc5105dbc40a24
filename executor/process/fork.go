package process

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ChildAttr extends the attributes of a new process by those that Go cannot set between fork and exec. Of Sys, it
// supports Setsid, Setpgid, Setctty (for stdin), Credential and Pdeathsig. A descriptor below 3 in Files must be at its
// own index.
type ChildAttr struct {
	syscall.ProcAttr
	Rlimits []Rlimit
	// Confined limits the process to Capabilities, and filters its system calls.
	Confined     bool
	Capabilities Capabilities
	// JoinsPID means that the calling thread has joined another PID namespace for its children.
	JoinsPID bool
	newPID   bool // the process is PID 1 of a new namespace
	ownProc  bool // it mounts a /proc for its PID namespace
}

// ForkExec is like syscall.ForkExec. The goroutine must be locked to its thread.
func ForkExec(path string, args []string, attr *ChildAttr) (pid int, err error) {
	if len(attr.Rlimits) == 0 && !attr.Confined && !attr.JoinsPID {
		return syscall.ForkExec(path, args, &attr.ProcAttr)
	}
	restoreFileLimit()
	r, w, err := pipe()
	if err != nil {
		return 0, err
	}
	defer r.Close()
	defer w.Close()
	s := childScript{result: r, failures: w}
	defer s.pinner.Unpin()
	s.addNamespaces(attr)
	s.addSession(&attr.ProcAttr)
	firstLimit := len(s.calls)
	for _, l := range attr.Rlimits { // before the user changes, since only root may raise a hard limit
		s.add(unix.SYS_PRLIMIT64, 0, uintptr(l.Resource), pin(&s, &unix.Rlimit{Cur: l.Cur, Max: l.Max}))
	}
	if attr.Confined {
		err = s.addConfinement(attr.Capabilities)
	}
	s.addUser(attr.Sys)
	if err = errors.Join(err, s.addExec(path, args, &attr.ProcAttr)); err != nil {
		return 0, err
	}
	pid, failed, err := s.run()
	switch i := failed - firstLimit; {
	case failed < 0:
	case i >= 0 && i < len(attr.Rlimits):
		err = attr.Rlimits[i].explain(err)
	case s.calls[failed].step != "":
		err = fmt.Errorf("%s: %v", s.calls[failed].step, err) // not wrapped: it says nothing about the program
	case errors.Is(err, unix.EAGAIN):
		err = errors.New("its user has more processes and threads on this agent than ulimits.nproc allows")
	}
	return pid, err
}

// restoreFileLimit restores the soft limit of open files that this process was started with, so that children inherit
// it. Go raises the limit at startup and does not disclose the old one, but syscall.Exec restores it even if it fails.
var restoreFileLimit = sync.OnceFunc(func() { _ = syscall.Exec("", nil, nil) })

// childScript lists the system calls of a child between fork and exec. The parent prepares them, because the child has
// no working Go runtime.
type childScript struct {
	calls      []childCall
	pinner     runtime.Pinner // of everything that the calls point to
	mask       *unix.Sigset_t // the signal mask to restore
	step       string         // the purpose of the calls that are added next
	cloneFlags uintptr
	// The ends of a pipe, on which the child reports a failed call.
	result, failures *os.File
}

type childCall struct {
	args [6]uintptr // the number of a system call, followed by its arguments
	step string
}

func (s *childScript) add(numberAndArgs ...uintptr) {
	call := childCall{step: s.step}
	copy(call.args[:], numberAndArgs)
	s.calls = append(s.calls, call)
}

// pin returns p as an argument of a call.
func pin[T any](s *childScript, p *T) uintptr {
	s.pinner.Pin(p)
	return uintptr(unsafe.Pointer(p))
}

func (s *childScript) addSession(attr *syscall.ProcAttr) {
	s.step = "set up the session"
	for i, fd := range attr.Files {
		if fd == uintptr(i) {
			s.add(unix.SYS_FCNTL, fd, unix.F_SETFD)
		} else {
			s.add(unix.SYS_DUP3, fd, uintptr(i))
		}
	}
	if attr.Sys.Setsid {
		s.add(unix.SYS_SETSID)
	}
	if attr.Sys.Setpgid {
		s.add(unix.SYS_SETPGID)
	}
	if attr.Sys.Setctty {
		s.add(unix.SYS_IOCTL, 0, unix.TIOCSCTTY)
	}
}

func (s *childScript) addUser(sys *syscall.SysProcAttr) {
	s.step = "switch the user"
	if c := sys.Credential; c != nil {
		s.add(unix.SYS_SETGROUPS, uintptr(len(c.Groups)), pin(s, unsafe.SliceData(c.Groups)))
		s.add(unix.SYS_SETGID, uintptr(c.Gid))
		s.add(unix.SYS_SETUID, uintptr(c.Uid))
	}
	s.add(unix.SYS_PRCTL, unix.PR_SET_PDEATHSIG, uintptr(sys.Pdeathsig)) // a change of user would clear it
}

func (s *childScript) addExec(path string, args []string, attr *syscall.ProcAttr) error {
	dir, dirErr := syscall.BytePtrFromString(attr.Dir)
	program, programErr := syscall.BytePtrFromString(path)
	argv, argsErr := syscall.SlicePtrFromStrings(args)
	env, envErr := syscall.SlicePtrFromStrings(attr.Env)
	if err := errors.Join(dirErr, programErr, argsErr, envErr); err != nil {
		return err
	}
	const maskBytes = 8
	s.step, s.mask = "", new(unix.Sigset_t)
	if attr.Dir != "" {
		s.add(unix.SYS_CHDIR, pin(s, dir))
	}
	s.add(unix.SYS_RT_SIGPROCMASK, unix.SIG_SETMASK, pin(s, s.mask), 0, maskBytes)
	s.add(unix.SYS_EXECVE, pin(s, program), pin(s, &argv[0]), pin(s, &env[0]))
	return nil
}

// run forks, and waits until the child has made all calls. failed is the index of the call that failed, or -1.
func (s *childScript) run() (pid, failed int, err error) {
	pid, err = s.fork(s.failures.Fd())
	s.failures.Close()
	if err != nil {
		return 0, -1, fmt.Errorf("fork: %w", err)
	}
	var failure [2]byte
	if _, err := io.ReadFull(s.result, failure[:]); err != nil { // exec has closed the pipe
		return cmp.Or(s.nestedPID(), pid), -1, nil
	}
	_, _ = syscall.Wait4(pid, nil, 0, nil)
	return 0, int(failure[0]), syscall.Errno(failure[1])
}

// fork blocks all signals meanwhile, so that Go's handlers do not run in the child.
func (s *childScript) fork(failures uintptr) (int, error) {
	var all unix.Sigset_t
	for i := range all.Val {
		all.Val[i] = ^all.Val[i]
	}
	syscall.ForkLock.Lock()
	defer syscall.ForkLock.Unlock()
	if err := unix.PthreadSigmask(unix.SIG_SETMASK, &all, s.mask); err != nil {
		return 0, err
	}
	pid, errno := forkAndCall(s.cloneFlags, s.calls, failures)
	_ = unix.PthreadSigmask(unix.SIG_SETMASK, s.mask, nil) // fails only for invalid arguments
	if errno != 0 {
		return 0, errno
	}
	return int(pid), nil
}

// forkAndCall returns only in the parent. If a call fails, the child writes its index and errno to failures. The child
// must not allocate, grow its stack or enter the scheduler, since the runtime's other threads do not exist there.
//
//go:nosplit
//go:norace
//go:noinline
func forkAndCall(flags uintptr, calls []childCall, failures uintptr) (uintptr, syscall.Errno) {
	if pid, _, errno := syscall.RawSyscall(unix.SYS_CLONE, flags|uintptr(unix.SIGCHLD), 0, 0); pid != 0 {
		return pid, errno
	}
	for i := range calls {
		c := &calls[i].args
		result, _, errno := syscall.RawSyscall6(c[0], c[1], c[2], c[3], c[4], c[5], 0)
		if errno != 0 {
			failure := [2]byte{byte(i), byte(errno)}
			_, _, _ = syscall.RawSyscall(unix.SYS_WRITE, failures, uintptr(unsafe.Pointer(&failure)), 2)
			break
		}
		if c[0] == unix.SYS_CLONE && result != 0 { // the new process makes the remaining calls
			break
		}
	}
	for {
		_, _, _ = syscall.RawSyscall(unix.SYS_EXIT_GROUP, 1, 0, 0)
	}
}
