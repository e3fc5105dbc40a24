// Package isolation gives the daemons that tests start as root their own cgroups and mount namespace, so that all their
// processes and mounts can be removed.
package isolation

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	cgroupsMount   = "/sys/fs/cgroup"
	cgroupsPrefix  = "perigee-test-"
	destroyTimeout = time.Minute
)

// Cgroups names the cgroups of one daemon: perigee-test-PID-N, followed by -containers for those that it creates, and
// by -daemon for the daemon itself. Every process that descends from the daemon is in one of them.
type Cgroups string

var lastCgroups atomic.Int64

// NewCgroups returns an unused name.
func NewCgroups() Cgroups {
	return Cgroups(fmt.Sprintf("%s%d-%d", cgroupsPrefix, os.Getpid(), lastCgroups.Add(1)))
}

// Root is the parent of the containers' cgroups.
func (c Cgroups) Root() string { return string(c) + "-containers" }

// IsV2 reports whether this machine has only cgroups v2.
func IsV2() bool {
	_, err := os.Stat(cgroupsMount + "/cgroup.controllers")
	return err == nil
}

// EnableControllers creates Root with cgroups v2, and lets its children have limits.
func (c Cgroups) EnableControllers() error {
	dir := filepath.Join(cgroupsMount, c.Root())
	return errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/cgroup.subtree_control", []byte("+cpu +memory"), 0))
}

// Add moves the daemon's process into its cgroup.
func (c Cgroups) Add(pid int) error {
	hierarchy := cgroupsMount + "/pids"
	if IsV2() {
		hierarchy = cgroupsMount
	}
	dir := filepath.Join(hierarchy, string(c)+"-daemon")
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("create the daemon's cgroup: %w", err)
	}
	return os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0)
}

// Dirs returns the directories of the cgroups that exist, parents first.
func (c Cgroups) Dirs() []string { return findCgroups(string(c) + "-*") }

// Destroy kills all processes in the cgroups, and removes them.
func (c Cgroups) Destroy() error {
	deadline := time.Now().Add(destroyTimeout)
	for tick := time.Tick(20 * time.Millisecond); time.Now().Before(deadline); <-tick {
		dirs := c.Dirs()
		if len(dirs) == 0 {
			return nil
		}
		for _, dir := range dirs {
			killProcesses(dir)
		}
		for _, dir := range slices.Backward(dirs) {
			_ = syscall.Rmdir(dir) // busy until its processes have died
		}
	}
	return fmt.Errorf("timed out after %v waiting for the processes in the cgroups %s-* to die", destroyTimeout, c)
}

// findCgroups returns the top-level cgroups that match a pattern, in all hierarchies, each followed by its descendants.
func findCgroups(pattern string) []string {
	v1, _ := filepath.Glob(filepath.Join(cgroupsMount, "*", pattern)) // fails only for a malformed pattern
	v2, _ := filepath.Glob(filepath.Join(cgroupsMount, pattern))
	var dirs []string
	for _, top := range append(v1, v2...) {
		_ = filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() { // else it was removed meanwhile
				dirs = append(dirs, path)
			}
			return nil
		})
	}
	return dirs
}

// killProcesses ignores errors, since processes and cgroups vanish while it runs. Destroy checks the result.
func killProcesses(cgroup string) {
	pids, _ := os.ReadFile(filepath.Join(cgroup, "cgroup.procs"))
	for field := range strings.FieldsSeq(string(pids)) {
		if pid, err := strconv.Atoi(field); err == nil && pid > 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	// An agent that was killed while it destroyed a container leaves it frozen, and frozen processes do not die.
	if state, err := os.OpenFile(filepath.Join(cgroup, "freezer.state"), os.O_WRONLY, 0); err == nil {
		_, _ = state.WriteString("THAWED")
		state.Close()
	}
}

// RemoveStaleCgroups cleans up after test processes that no longer exist.
func RemoveStaleCgroups() {
	for _, dir := range findCgroups(cgroupsPrefix + "*") {
		var pid, n int
		if _, err := fmt.Sscanf(filepath.Base(dir), cgroupsPrefix+"%d-%d-", &pid, &n); err == nil &&
			errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			_ = Cgroups(fmt.Sprintf("%s%d-%d", cgroupsPrefix, pid, n)).Destroy() // no concern of this test
		}
	}
}
