package container

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// process is an entry of the process table, from /proc/PID/stat.
type process struct {
	pid, parent, group, session int
	start                       uint64 // ticks since boot; unique together with pid
	ended                       bool   // a zombie
	user, system                uint64 // CPU time in ticks
	resident                    uint64 // pages of memory
}

// readProcess fails with fs.ErrNotExist if the process does not exist.
func readProcess(pid int) (process, error) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if errors.Is(err, syscall.ESRCH) { // the process exited between open and read
		err = fs.ErrNotExist
	}
	if err != nil {
		return process{}, fmt.Errorf("look up process %d: %w", pid, err)
	}
	p, err := parseStat(string(text))
	if err != nil {
		return process{}, fmt.Errorf("look up process %d: %w", pid, err)
	}
	return p, nil
}

// parseStat parses proc_pid_stat(5). The second field is the program's name in parentheses. It may
// contain any characters, including parentheses and spaces.
func parseStat(text string) (process, error) {
	before, _, ok := strings.Cut(text, " (")
	end := strings.LastIndex(text, ") ")
	if !ok || end < 0 {
		return process{}, fmt.Errorf("unexpected form of stat: %q", text)
	}
	fields := strings.Fields(text[end+2:]) // from the third field on
	if len(fields) < 22 {
		return process{}, fmt.Errorf("unexpected form of stat: %q", text)
	}
	p := process{ended: strings.Contains("ZXx", fields[0])}
	var err error
	number := func(s string) int {
		n, e := strconv.Atoi(s)
		err = errors.Join(err, e)
		return n
	}
	p.pid, p.parent, p.group, p.session = number(before), number(fields[1]), number(fields[2]), number(fields[3])
	for value, field := range map[*uint64]string{
		&p.user: fields[11], &p.system: fields[12], &p.start: fields[19], &p.resident: fields[21],
	} {
		n, e := strconv.ParseUint(field, 10, 64)
		err = errors.Join(err, e)
		*value = n
	}
	return p, err
}

// processes returns the process table, without processes that exit meanwhile.
func processes() ([]process, error) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	var all []process
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		p, err := readProcess(pid)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// bootID identifies the current boot, because pids are only unique within one boot.
func bootID() (string, error) {
	text, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(text)), err
}
