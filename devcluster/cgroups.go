package devcluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/executor"

	process "github.com/perigee-sched/perigee/devcluster/container"
	"github.com/perigee-sched/perigee/devcluster/sandbox"
	"github.com/perigee-sched/perigee/internal/memcg"
)

// Agents that run images have the isolators cgroups/cpu, cgroups/cpuset and cgroups/mem. If the machine has the memory
// controller, each executor's container gets a real memory cgroup. All other cgroups limit nothing. With cgroups v2, as
// in clusterd, the processes are in an unlimited child of the container's cgroup, and may swap.

const (
	cgroupsMount = "/sys/fs/cgroup"
	// cgroupsRoot is the parent of the containers' cgroups. With cgroups v1, it is a child of this process's cgroup.
	cgroupsRoot = "perigee-devcluster"
)

// HasCgroupsV2 reports whether this machine has only cgroups v2.
var HasCgroupsV2 = sync.OnceValue(func() bool {
	_, err := os.Stat(cgroupsMount + "/cgroup.controllers")
	return err == nil
})

// LimitsMemory reports whether agents that run images enforce memory limits on this machine.
func LimitsMemory() bool {
	_, ok := memoryRoot()
	return ok
}

func memoryRoot() (dir string, ok bool) {
	_, own, err := memcg.Current()
	if err != nil {
		return "", false
	}
	if HasCgroupsV2() {
		own = cgroupsMount // any other cgroup has either processes or children
	}
	dir = filepath.Join(own, cgroupsRoot)
	return dir, createCgroup(dir) == nil
}

// createCgroup creates a cgroup whose children have the memory controller.
func createCgroup(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil || !HasCgroupsV2() {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "cgroup.subtree_control"), []byte("+memory"), 0)
}

// fakeCgroups is the directory that a container with an image sees at /sys/fs/cgroup.
func (a *agentProcess) fakeCgroups(executor string) string {
	return filepath.Join(a.stateDir(executor), "cgroup")
}

// cgroupLink is a symbolic link to a container's real cgroup. An agent that restarts in another cgroup finds it there.
func (a *agentProcess) cgroupLink(executor string) string {
	return filepath.Join(a.stateDir(executor), "memory")
}

// memoryCgroup returns the directory of a container's real cgroup, or "" if it has none.
func (a *agentProcess) memoryCgroup(executor string) string {
	dir, _ := os.Readlink(a.cgroupLink(executor))
	return dir
}

// processCgroup returns the directory of the cgroup with a container's processes, or "" if it has none.
func (a *agentProcess) processCgroup(executor string) string {
	dir := a.memoryCgroup(executor)
	if dir != "" && HasCgroupsV2() {
		return filepath.Join(dir, "leaf")
	}
	return dir
}

// createCgroups creates the cgroups of an executor's container, which runs as user.
func (a *agentProcess) createCgroups(executor, user string) error {
	if err := os.MkdirAll(a.stateDir(executor), 0o700); err != nil {
		return err
	}
	for _, name := range []string{"cpu", "cpuacct", "cpuset", "freezer", "memory"} {
		if err := os.MkdirAll(filepath.Join(a.fakeCgroups(executor), name), 0o755); err != nil {
			return err
		}
	}
	if err := os.WriteFile(a.fakeCgroups(executor)+"/memory/memory.limit_in_bytes", []byte("max"), 0o644); err != nil {
		return err
	}
	if root, ok := memoryRoot(); ok {
		dir := filepath.Join(root, executor)
		err := errors.Join(os.Symlink(dir, a.cgroupLink(executor)), createCgroup(dir),
			os.MkdirAll(a.processCgroup(executor), 0o755))
		if err != nil {
			return fmt.Errorf("create the container's cgroup: %w", err)
		}
		// As in Mesos, the user may create nested cgroups, but not change this one.
		owner, err := sandbox.LookupOwner(user)
		if err == nil && owner != nil {
			err = os.Chown(a.processCgroup(executor), int(owner.UID), int(owner.GID))
		}
		if err != nil {
			return err
		}
	}
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	return a.setMemoryLimit(executor)
}

// setMemoryLimit limits a container to its allocated memory. As in clusterd, the limit shrinks only with cgroups v2.
func (a *agentProcess) setMemoryLimit(executor string) error {
	group, err := memcg.Open(cmp.Or(a.memoryCgroup(executor), filepath.Join(a.fakeCgroups(executor), "memory")))
	if err != nil {
		return err
	}
	defer group.Close()
	current, err := group.Limit()
	allocated := a.allocatedMemory(executor)
	if err == nil && (allocated > current || current == memcg.Unlimited || HasCgroupsV2()) {
		err = group.SetLimit(allocated)
	}
	return err
}

// allocatedMemory returns the bytes allocated to an executor and its tasks, but at least Mesos's minimum.
func (a *agentProcess) allocatedMemory(executor string) uint64 {
	return max(*resourceBytes(a.c.model.Allocated(a.name, executor), "mem"), 32<<20)
}

// cgroupMounts returns the mounts that show an executor's cgroups in an image. As in Mesos, its own are writable.
func (a *agentProcess) cgroupMounts(executor string) []process.Mount {
	dir := a.processCgroup(executor)
	mounts := []process.Mount{{Source: a.fakeCgroups(executor), Target: cgroupsMount}}
	switch {
	case !isDir(cgroupsMount): // the container has no such mount point, either
		return nil
	case dir == "":
		return mounts
	case HasCgroupsV2():
		return []process.Mount{{Source: dir, Target: cgroupsMount}}
	}
	// A JVM reads no limit unless these are mounted somewhere, too. They are the machine's, and so must not be writable.
	for _, name := range []string{"cpu", "cpuacct", "cpuset"} {
		if hierarchy := filepath.Join(cgroupsMount, name); isDir(hierarchy) {
			mounts = append(mounts, process.Mount{Source: hierarchy, Target: hierarchy + "/machine", ReadOnly: true})
		}
	}
	return append(mounts, process.Mount{Source: dir, Target: cgroupsMount + "/memory"})
}

// resize adapts a container's limits before an event that starts or ends a task is sent on its executor's stream.
func (a *agentProcess) resize(container string, event executor.Event_Type, events *stream) {
	launches := event == executor.Event_LAUNCH
	switch x := a.docker[container]; {
	case x != nil && launches && events != nil:
		x.resize(events)
	case x == nil && a.options.Images && (launches || event == executor.Event_ACKNOWLEDGED && HasCgroupsV2()):
		if err := a.setMemoryLimit(container); err != nil && !errors.Is(err, fs.ErrNotExist) {
			a.c.opts.Logger.Warn("set memory limit", "agent", a.name, "error", err)
		}
	}
}

// watchMemory destroys a container at its first OOM event. The returned function stops watching, and returns Mesos's
// message about the event, or "" if there was none.
func (a *agentProcess) watchMemory(x *container) (stop func() string) {
	dir := a.memoryCgroup(x.id)
	if dir == "" {
		return func() string { return "" }
	}
	group, err := memcg.Open(dir)
	var oom *memcg.OOMListener
	if err == nil {
		if oom, err = group.ListenOOM(); err != nil {
			group.Close()
		}
	}
	if err != nil {
		a.c.opts.Logger.Warn("watch container's memory", "agent", a.name, "error", err)
		return func() string { return "" }
	}
	a.c.work.Go(func() {
		if oom.Wait() {
			a.destroyProcess(x.process)
		}
	})
	return func() string {
		defer group.Close()
		defer oom.Close()
		if !oom.Fired() {
			return ""
		}
		limit, _ := group.Limit()
		peak, _ := group.Peak()
		stat, _ := group.Stat()
		if HasCgroupsV2() {
			return fmt.Sprintf("Memory limit exceeded: \nMEMORY STATISTICS post-OOM: \n%s", stat)
		}
		return fmt.Sprintf("Memory limit exceeded: Requested: %dMB Maximum Used: %dMB\n\nMEMORY STATISTICS: \n%s\n",
			limit>>20, peak>>20, stat)
	}
}

// addCgroupStatistics adds the fields that cgroups/cpu and cgroups/mem report beyond posix/cpu and posix/mem.
func addCgroupStatistics(s *mesos.ResourceStatistics) {
	var zero uint64
	s.MemTotalBytes, s.MemAnonBytes = s.MemRSSBytes, s.MemRSSBytes
	for _, field := range []**uint64{&s.MemFileBytes, &s.MemCacheBytes, &s.MemMappedFileBytes, &s.MemSwapBytes,
		&s.MemUnevictableBytes,
		&s.MemLowPressureCounter, &s.MemMediumPressureCounter, &s.MemCriticalPressureCounter} {
		*field = &zero
	}
}
