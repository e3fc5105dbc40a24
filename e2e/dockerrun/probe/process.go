package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

func status(pid string) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(read("/proc/" + pid + "/status")) {
		name, value, _ := strings.Cut(line, ":")
		fields[name] = strings.Join(strings.Fields(value), " ")
	}
	return fields
}

// role describes a PID. The numbers above 1 depend on how many threads have started before.
func role(pid int) string {
	switch {
	case pid <= 1:
		return strconv.Itoa(pid)
	case pid == os.Getpid():
		return "the probe"
	}
	return "another process"
}

func reportProcess(child string) {
	report("pid", role(os.Getpid()))
	report("parent", role(os.Getppid()))
	report("process group", role(unix.Getpgrp()))
	report("session", role(must(unix.Getsid(0))))
	report("processes", len(must(filepath.Glob("/proc/[0-9]*"))))
	report("arguments", fmt.Sprintf("%q", os.Args))
	report("directory", must(unix.Getwd()))
	report("priority", must(unix.Getpriority(unix.PRIO_PROCESS, 0)))
	report("ignored signals", status(child)["SigIgn"])
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		report("env "+name, value)
	}
	own := status("self")
	for name := range strings.FieldsSeq("Uid Gid Groups Umask CapInh CapPrm CapEff CapBnd CapAmb NoNewPrivs Seccomp") {
		report(name, own[name])
	}
	for _, kind := range []string{"shm", "sem", "msg"} {
		report("ipc "+kind, strings.Count(read("/proc/sysvipc/"+kind), "\n"))
	}
}

func reportDescriptors() {
	for fd := range 256 {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		if err == nil && flags&unix.FD_CLOEXEC == 0 {
			target, _, _ := strings.Cut(must(os.Readlink(fmt.Sprint("/proc/self/fd/", fd))), ":")
			report(fmt.Sprint("descriptor ", fd), target)
		}
	}
	for _, path := range []string{"/dev/stdout", "/proc/1/fd/1"} {
		if err := appendTo(path, "output through "+path+"\tarrives\n"); err != nil {
			report("output through "+path, err)
		}
	}
}

// reportLimits reads the child's ulimits, because Go's runtime raises one of its own.
func reportLimits(child string) {
	const nameWidth = 26
	for _, line := range strings.Split(read("/proc/"+child+"/limits"), "\n")[1:] {
		report("ulimit "+strings.TrimSpace(line[len("Max "):nameWidth]), strings.Fields(line[nameWidth:])[:2])
	}
	for _, name := range []string{"memory.max", "memory/memory.limit_in_bytes"} {
		if path := "/sys/fs/cgroup/" + name; unix.Access(path, unix.F_OK) == nil {
			report("memory limit", read(path))
			report("memory limit is writable", unix.Access(path, unix.W_OK) == nil)
		}
	}
	for _, mount := range entries("/proc/self/mounts") { // with cgroups v1, a JVM reads no limit without all of these
		for _, controller := range []string{"cpu", "cpuacct", "cpuset", "memory"} {
			if mount[2] == "cgroup" && slices.Contains(strings.Split(mount[3], ","), controller) {
				report("controller "+controller, "mounted")
			}
		}
	}
	var shm unix.Statfs_t
	check(unix.Statfs("/dev/shm", &shm))
	report("size of /dev/shm", shm.Blocks*uint64(shm.Bsize))
}

// reportSystemCalls lists the calls that seccomp denies, without running any. It adds a filter that hands marked calls
// to a tracer. There is none, so they fail with ENOSYS, unless the container's filter has failed them first.
func reportSystemCalls() {
	const mark, sixthArgument = 0x5ecc0123, 56
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_ABS, K: sixthArgument},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: mark, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_TRACE},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread()
	check(unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		panic(errno)
	}
	// The mark stays in its register until the next call, so no signal handler may run in between.
	var all, before unix.Sigset_t
	all.Val[0]--
	try := func(name any, number, argument uintptr) {
		check(unix.PthreadSigmask(unix.SIG_SETMASK, &all, &before))
		_, _, errno := unix.RawSyscall6(number, argument, 0, 0, 0, 0, mark)
		check(unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil))
		if errno != unix.ENOSYS {
			report(fmt.Sprint("system call ", name), unix.ErrnoName(errno))
		}
	}
	for number := range uintptr(unix.SYS_FUTEX_WAITV + 1) { // the last one that Docker 20.10 knows
		if number <= unix.SYS_RSEQ || number >= unix.SYS_PIDFD_SEND_SIGNAL {
			try(number, number, 0)
		}
	}
	try("socket(AF_VSOCK)", unix.SYS_SOCKET, unix.AF_VSOCK)
	for bit := range 32 {
		try(fmt.Sprintf("clone(1<<%d)", bit), unix.SYS_CLONE, 1<<bit)
		try(fmt.Sprintf("personality(1<<%d)", bit), unix.SYS_PERSONALITY, 1<<bit)
	}
	_, _, errno = unix.Syscall(unix.SYS_CLONE3, 0, 0, 0) // EINVAL if it is allowed
	report("system call clone3", unix.ErrnoName(errno))
}
