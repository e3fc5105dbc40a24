package process

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/memcg"
)

// MemoryLimit gives each task of a container its own memory limit, and no swap.
//
// Where it can, it nests a cgroup for the task in the container's. Mesos destroys a container at its first OOM event,
// but does not see those of that cgroup, so the executor survives to run hooks and upload outputs. With cgroups v2, the
// task shares the executor's cgroup: Mesos would see the events anyway, and a restarting agent destroys cgroups that it
// does not know.
type MemoryLimit struct {
	container *memcg.Group
	task      *memcg.Group // the same as container unless it is nested
	// executor is the cgroup that a thread moves to after forking. Only root could return to the container's own
	// cgroup.
	executor *memcg.Group
	readOnly bool
}

// TaskCgroup is the name of the nested cgroup.
const TaskCgroup = "perigee-task"

// headroom keeps the container below its own limit when the task reaches the nested one. It covers the executor's
// growth, its binary, and kernel memory.
const headroom = 8 << 20

// NewMemoryLimit fails unless the container with this ID has a memory cgroup of its own, as in Docker or with the
// isolator cgroups/mem.
func NewMemoryLimit(container string) (*MemoryLimit, error) {
	name, dir, err := memcg.Current()
	if err != nil {
		return nil, err
	}
	if !isOwnCgroup(name, container) {
		return nil, errors.New("the container has no memory cgroup of its own")
	}
	group, err := memcg.Open(dir)
	if err != nil {
		return nil, err
	}
	l := &MemoryLimit{container: group, task: group}
	if group.Nests() {
		err = l.nest()
	}
	if err == nil {
		err = l.task.DisableSwap()
	}
	if err == nil && !l.IsNested() {
		err = l.checkWritable()
	}
	if err != nil {
		l.readOnly = true
		log.Printf("tasks have the container's limits of memory and swap: %v", err)
	}
	return l, nil
}

func (l *MemoryLimit) nest() error {
	executor, executorErr := l.container.Child("perigee-executor")
	task, taskErr := l.container.Child(TaskCgroup)
	if err := errors.Join(executorErr, taskErr); err != nil {
		return err
	}
	l.executor, l.task = executor, task
	return nil
}

func (l *MemoryLimit) checkWritable() error {
	limit, err := l.task.Limit()
	if err != nil {
		return err
	}
	return l.task.SetLimit(limit)
}

// isOwnCgroup reports whether the executor's cgroup belongs to the Mesos container with this ID alone. Docker makes one
// for each container, but names it after its own ID. With cgroups v2, processes are one level below the container's.
func isOwnCgroup(name, container string) bool {
	return InDocker(os.Getenv) || path.Base(name) == container || path.Base(path.Dir(name)) == container
}

// InDocker reports whether the scheduler has launched the executor with this environment in a Docker container.
func InDocker(getenv func(string) string) bool {
	return getenv("PERIGEE_CONTAINERIZER") == string(api.ContainerizerDocker)
}

// IsNested reports whether the executor is outside the limit, and so survives the task's OOM events.
func (l *MemoryLimit) IsNested() bool { return l.task != l.container }

// IsReadOnly reports whether tasks have the container's limit, which only Mesos can change.
func (l *MemoryLimit) IsReadOnly() bool { return l.readOnly }

// Check returns an error if Set cannot give a task this limit. Mesos resizes a container for each task, but some
// versions never shrink it, and some do nothing and report success.
func (l *MemoryLimit) Check(total uint64) error {
	limit, err := l.container.Limit()
	if err != nil {
		return fmt.Errorf("read the container's memory limit: %w", err)
	}
	// Mesos rounds down to MiB, and gives each container at least 32.
	have, want := limit>>20, max(total>>20, 32)
	tooSmall := have < want && (l.readOnly || l.IsNested())
	tooLarge := have > want && l.readOnly && limit != memcg.Unlimited // then the parent has the limit
	if tooSmall || tooLarge {
		return fmt.Errorf("the container's memory limit is %dMiB instead of %dMiB", have, want)
	}
	return nil
}

// Set limits the task's processes. total is the number of bytes that Mesos has allocated to the task and its executor.
// A nested cgroup gets that minus the container's other usage and headroom.
func (l *MemoryLimit) Set(total uint64) (err error) {
	if l.readOnly {
		return nil
	}
	if l.IsNested() {
		containerUsage, containerErr := l.container.Unreclaimable()
		taskUsage, taskErr := l.task.Unreclaimable()
		err = errors.Join(containerErr, taskErr)
		total -= min(max(containerUsage, taskUsage)-taskUsage+headroom, total/2)
	}
	if err == nil {
		err = l.task.SetLimit(total)
	}
	if err != nil {
		return fmt.Errorf("set the task's memory limit: %w", err)
	}
	return nil
}

// ListenOOM listens for OOM events of the task.
func (l *MemoryLimit) ListenOOM() (*memcg.OOMListener, error) { return l.task.ListenOOM() }

// NewPeakMeter measures the memory that the limit counts, from now on.
func (l *MemoryLimit) NewPeakMeter() (*memcg.PeakMeter, error) { return l.task.NewPeakMeter() }

// Leftover returns the bytes that still count against the limit after the task's processes have exited.
func (l *MemoryLimit) Leftover() (uint64, error) {
	if l.IsNested() {
		return l.task.Unreclaimable()
	}
	return l.task.Shared()
}

// Add puts a process of the container under the limit, with all processes that it starts afterwards.
func (l *MemoryLimit) Add(pid int) error {
	if !l.IsNested() {
		return nil
	}
	return l.task.AddProcess(pid)
}

// enter puts the processes that the calling thread forks under the limit, until leave is called. The thread must not
// stay, because the kernel could choose the executor as the victim of an OOM event.
func (l *MemoryLimit) enter() (leave func(), err error) {
	if !l.IsNested() {
		return func() {}, nil
	}
	if err := l.task.AddThread(); err != nil {
		return nil, fmt.Errorf("enter the task's memory cgroup: %w", err)
	}
	return func() { _ = l.executor.AddThread() }, nil // fails only while Mesos destroys the container
}
