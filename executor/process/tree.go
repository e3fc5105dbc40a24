package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/retry"
)

// procStat describes a descendant of the executor. A zombie has exited, or only its main thread has while others still
// run.
type procStat struct {
	pid, parent, group int
	zombie             bool
}

// descendants returns all processes below this one. While Children runs, this includes daemons that
// forked twice, since this process inherits them.
func descendants() ([]procStat, error) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	children := map[int][]procStat{}
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			if m, ok := readProcStat(pid); ok {
				children[m.parent] = append(children[m.parent], m)
			}
		}
	}
	var procs []procStat
	for queue := children[os.Getpid()]; len(queue) > 0; queue = queue[1:] {
		procs = append(procs, queue[0])
		queue = append(queue, children[queue[0].pid]...)
	}
	return procs, nil
}

// walkDescendants is like descendants, but reads only their own entries in /proc, so its cost does not grow with the
// other tasks of the machine. It sets only pid and parent. It is not for finding processes to signal: the kernel's list
// of children can omit one while a sibling exits.
func walkDescendants() ([]procStat, error) {
	if unix.Access("/proc/thread-self/children", unix.R_OK) != nil { // a kernel without CONFIG_PROC_CHILDREN
		return descendants()
	}
	procs := childrenOf(os.Getpid())
	for i := 0; i < len(procs); i++ {
		procs = append(procs, childrenOf(procs[i].pid)...)
	}
	return procs, nil
}

// childrenOf returns the children of all threads of a process, or none if it has exited.
func childrenOf(parent int) (children []procStat) {
	threads, _ := os.ReadDir(procDir(parent) + "/task")
	seen := map[int]bool{} // the children of a thread that exits meanwhile move to another
	for _, thread := range threads {
		list, _ := os.ReadFile(procDir(parent) + "/task/" + thread.Name() + "/children")
		for field := range strings.FieldsSeq(string(list)) {
			if pid, err := strconv.Atoi(field); err == nil && !seen[pid] {
				seen[pid] = true
				children = append(children, procStat{pid: pid, parent: parent})
			}
		}
	}
	return children
}

func procDir(pid int) string { return "/proc/" + strconv.Itoa(pid) }

// readProcStat parses /proc/PID/stat: "pid (name) state ppid pgrp …". The name may contain any characters.
//
// descendants calls it for every process of the machine, so it avoids the garbage of os.ReadFile.
func readProcStat(pid int) (procStat, bool) {
	var buf [256]byte // a name has at most 64 bytes, and no later field has a parenthesis
	stat := readStart(procDir(pid)+"/stat", buf[:])
	rest := bytes.TrimSpace(stat[bytes.LastIndexByte(stat, ')')+1:])
	var fields [3][]byte
	for i := range fields {
		if fields[i], rest, _ = bytes.Cut(rest, []byte(" ")); len(fields[i]) == 0 {
			return procStat{}, false
		}
	}
	parent, err1 := strconv.Atoi(string(fields[1]))
	group, err2 := strconv.Atoi(string(fields[2]))
	return procStat{pid, parent, group, fields[0][0] == 'Z'}, err1 == nil && err2 == nil
}

// readStart reads the start of a file in /proc into buf, and returns that part, or nothing on failure.
func readStart(path string, buf []byte) []byte {
	for {
		n := 0
		fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
		if err == nil {
			n, err = syscall.Read(fd, buf)
			syscall.Close(fd)
		}
		if err != syscall.EINTR {
			return buf[:max(n, 0)]
		}
	}
}

// isGroupAlive reports whether another process in p's group is running.
func (p *Process) isGroupAlive() bool {
	procs, err := descendants()
	if err != nil {
		return false // without /proc, there is no way to wait for the group
	}
	for _, m := range procs {
		if m.group == p.Pid && m.pid != p.Pid && !m.zombie {
			return true
		}
	}
	return false
}

// killPollInterval is the interval at which KillAll checks for remaining processes.
const killPollInterval = 2 * time.Millisecond

func drainDeadline() time.Time { return time.Now().Add(100 * time.Millisecond) }

// KillAll kills all processes below the executor. It repeats this until none is left, since some may
// fork meanwhile. It returns the number of killed processes, and an error that lists the remaining ones
// if ctx is done first.
func KillAll(ctx context.Context) (int, error) {
	killed := map[int]bool{}
	for hasChildren() {
		procs, err := descendants()
		if err != nil {
			return len(killed), err
		}
		var remaining []int
		for _, m := range procs {
			remaining = append(remaining, m.pid)
			if syscall.Kill(m.pid, syscall.SIGKILL) == nil && !m.zombie {
				killed[m.pid] = true
			}
		}
		if retry.Sleep(ctx, killPollInterval) != nil {
			return len(killed), fmt.Errorf("cannot kill processes %v", remaining)
		}
	}
	return len(killed), nil
}

// hasChildren reports whether any process is left below this one, which inherits orphans. Asking the
// kernel is reliable and much faster than a search of /proc.
func hasChildren() bool {
	err := unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return !errors.Is(err, unix.ECHILD)
}
