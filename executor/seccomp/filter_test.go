package seccomp

import (
	"runtime"
	"slices"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/kernel"
)

// A call with dryRun as its second argument never runs: if the filter allows it, it fails with allowed.
const (
	dryRun  = 0x5ecc0123
	allowed = unix.EDOM
)

// filtered calls f on a thread with the filter. The thread stays locked, so nothing else ever runs on it.
func filtered(t testing.TB, filter []unix.SockFilter, f func()) {
	var dry program
	dry.jump(unix.BPF_JEQ, dryRun, dry.add(unix.BPF_RET, unix.SECCOMP_RET_ERRNO|uint32(allowed)),
		dry.add(unix.BPF_RET, unix.SECCOMP_RET_ALLOW))
	dry.load(argumentOffset + 8)
	slices.Reverse(dry)
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
		for _, p := range []program{dry, filter} { // the error number of the later filter wins
			prog := unix.SockFprog{Len: uint16(len(p)), Filter: &p[0]}
			_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0,
				uintptr(unsafe.Pointer(&prog)))
			if errno != 0 {
				err = errno
			}
		}
		if err == nil {
			f()
		}
		done <- err
	}()
	require.NoError(t, <-done)
}

func try(t testing.TB, filter []unix.SockFilter, number, argument uintptr) (errno unix.Errno) {
	filtered(t, filter, func() { _, _, errno = unix.Syscall(number, argument, dryRun, 0) })
	return errno
}

func TestTheKernelAppliesTheRules(t *testing.T) {
	const admin, all = 1 << unix.CAP_SYS_ADMIN, 1<<64 - 1
	for name, c := range map[string]struct {
		capabilities     uint64
		number, argument uintptr
		want             unix.Errno
	}{
		"read":                       {0, unix.SYS_READ, 0, allowed},
		"the last known call":        {0, unix.SYS_REMOVEXATTRAT, 0, allowed},
		"a newer call":               {all, unix.SYS_OPEN_TREE_ATTR, 0, unix.ENOSYS},
		"an unassigned number":       {all, 400, 0, unix.ENOSYS},
		"io_uring":                   {all, unix.SYS_IO_URING_SETUP, 0, unix.EPERM},
		"keyctl":                     {all, unix.SYS_KEYCTL, 0, unix.EPERM},
		"unshare":                    {all &^ admin, unix.SYS_UNSHARE, 0, unix.EPERM},
		"unshare with SYS_ADMIN":     {admin, unix.SYS_UNSHARE, 0, allowed},
		"bpf":                        {0, unix.SYS_BPF, 0, unix.EPERM},
		"bpf with BPF":               {1 << unix.CAP_BPF, unix.SYS_BPF, 0, allowed},
		"fork":                       {0, unix.SYS_CLONE, uintptr(unix.SIGCHLD), allowed},
		"a namespace":                {0, unix.SYS_CLONE, unix.CLONE_NEWUSER | unix.CLONE_VM, unix.EPERM},
		"a namespace with SYS_ADMIN": {admin, unix.SYS_CLONE, unix.CLONE_NEWUSER, allowed},
		"clone3":                     {0, unix.SYS_CLONE3, 0, unix.ENOSYS},
		"clone3 with SYS_ADMIN":      {admin, unix.SYS_CLONE3, 0, allowed},
		"linux32":                    {0, unix.SYS_PERSONALITY, 8, allowed},
		"no address randomization":   {all, unix.SYS_PERSONALITY, 0x40000, unix.EPERM},
		"IPv6":                       {0, unix.SYS_SOCKET, unix.AF_INET6, allowed},
		"vsock":                      {all, unix.SYS_SOCKET, unix.AF_VSOCK, unix.EPERM},
		"vsock with high bits":       {all, unix.SYS_SOCKET, 1<<32 | unix.AF_VSOCK, unix.EPERM},
		"a newer family":             {all, unix.SYS_SOCKET, lastFamily + 1, unix.EPERM},
	} {
		require.Equal(t, c.want, try(t, Filter(c.capabilities), c.number, c.argument), name)
	}
}

func TestPtraceNeedsLinux48OrItsCapability(t *testing.T) {
	ptrace := func(capabilities uint64, major, minor int) unix.Errno {
		applied := rulesFor(capabilities, kernel.Version{Major: major, Minor: minor})
		return try(t, compile(applied, amd64, arm64), unix.SYS_PTRACE, 0)
	}
	require.Equal(t, unix.EPERM, ptrace(0, 3, 10))
	require.Equal(t, unix.EPERM, ptrace(0, 4, 7))
	require.Equal(t, allowed, ptrace(0, 4, 8))
	require.Equal(t, allowed, ptrace(1<<unix.CAP_SYS_PTRACE, 4, 7))
}

func TestAllSetsOfCapabilitiesCompile(t *testing.T) {
	var relevant uint64
	for _, rule := range rules {
		relevant |= rule.unless & -rule.unless
	}
	for set := relevant; set != 0; set = (set - 1) & relevant {
		applied := rulesFor(set, kernel.Version{}) // the oldest has the most
		require.NotPanics(t, func() { compile(applied, amd64, i386, arm64, arm) }, "capabilities %x", set)
	}
}

func BenchmarkCompileAndInstall(b *testing.B) {
	for b.Loop() {
		filtered(b, Filter(0), func() {})
	}
	b.ReportMetric(float64(len(Filter(0))), "instructions")
}
