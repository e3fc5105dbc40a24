package devcluster

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	agentapi "github.com/mesos/mesos-go/api/v1/lib/agent"

	process "github.com/perigee-sched/perigee/devcluster/container"
	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/devcluster/wire"
)

// executorUsage is a running executor and the resource usage of its container.
type executorUsage struct {
	model.RunningContainer
	stats    *mesos.ResourceStatistics
	inDocker bool
}

func (e executorUsage) status() *mesos.ContainerStatus {
	status := &mesos.ContainerStatus{ContainerID: &mesos.ContainerID{Value: e.ID}}
	if !e.inDocker {
		status.ExecutorPID = &e.PID
	}
	return status
}

// measure returns the resource usage of all running executors.
func (a *agentProcess) measure() ([]executorUsage, error) {
	usageOf, err := a.usageReader()
	if err != nil {
		return nil, err
	}
	a.c.mu.Lock()
	agentID, containers := a.c.model.AgentID(a.name), a.c.model.RunningContainers(a.name)
	out := make([]executorUsage, len(containers))
	for i, c := range containers {
		out[i] = executorUsage{RunningContainer: c, inDocker: a.docker[c.ID] != nil}
	}
	a.c.mu.Unlock()
	for i, e := range out {
		out[i].stats = statistics(e.CPUs, e.Memory, usageOf(e))
		if out[i].inDocker { // isolators do not apply
			out[i].stats.MemSoftLimitBytes = nil
			continue
		}
		if a.options.Images {
			addCgroupStatistics(out[i].stats)
		}
		if a.c.opts.MeasureDisk {
			out[i].stats.DiskLimitBytes, out[i].stats.DiskUsedBytes = mibToBytes(e.Disk),
				diskUsed(a.sandboxDir(agentID, e.Framework, e.Executor.ExecutorID.Value, e.ID))
		}
	}
	return out, nil
}

// usageReader returns a function that looks up containers in a snapshot of all processes.
func (a *agentProcess) usageReader() (func(executorUsage) process.Usage, error) {
	if a.simulator != nil {
		return func(e executorUsage) process.Usage { return simulatedUsage(e.RunningContainer) }, nil
	}
	usageOf, err := process.ReadUsage()
	return func(e executorUsage) process.Usage { return usageOf(int(e.PID), e.inDocker) }, err
}

// statistics returns the statistics of the posix/cpu and posix/mem isolators.
func statistics(cpus, memoryMiB float64, usage process.Usage) *mesos.ResourceStatistics {
	memory := mibToBytes(memoryMiB)
	return &mesos.ResourceStatistics{Timestamp: float64(time.Now().UnixMicro()) / 1e6,
		CPUsSoftLimit: &cpus, CPUsUserTimeSecs: &usage.User, CPUsSystemTimeSecs: &usage.System,
		MemLimitBytes: memory, MemSoftLimitBytes: memory, MemRSSBytes: &usage.Memory}
}

func mibToBytes(mib float64) *uint64 { return new(uint64(mib) << 20) }

// resourceBytes returns, in bytes, a resource that Mesos counts in MiB.
func resourceBytes(allocated []mesos.Resource, name string) *uint64 {
	var n uint64
	for _, r := range allocated {
		if r.Name == name {
			n = uint64(r.GetScalar().GetValue()) << 20
		}
	}
	return &n
}

// diskUsed returns the disk usage of a directory, like du. It ignores files that disappear meanwhile.
func diskUsed(dir string) *uint64 {
	var sum uint64
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			sum += uint64(info.Sys().(*syscall.Stat_t).Blocks) * 512
		}
		return nil
	})
	return &sum
}

// legacyContainers returns the response to /containers.
func (a *agentProcess) legacyContainers() (any, error) {
	if a.simulator != nil {
		return a.simulator.containers(), nil
	}
	all, err := a.measure()
	out := []any{}
	for _, e := range all {
		stats := wire.Encode(e.stats)
		if a.options.Images && !e.inDocker { // mesos-go lacks these fields
			stats["mem_kmem_usage_bytes"], stats["mem_kmem_tcp_usage_bytes"] = 0, 0
		}
		out = append(out, wire.Object{
			"container_id": e.ID, "executor_id": e.Executor.ExecutorID.Value, "executor_name": e.Executor.GetName(),
			"framework_id": e.Framework, "source": e.Executor.GetSource(), "statistics": stats,
			"status": wire.Encode(e.status()),
		})
	}
	return out, err
}

func (a *agentProcess) getContainers() (*agentapi.Response_GetContainers, error) {
	all, err := a.measure()
	out := &agentapi.Response_GetContainers{}
	for _, e := range all {
		name := e.Executor.GetName()
		id := mesos.ContainerID{Value: e.ID}
		out.Containers = append(out.Containers, agentapi.Response_GetContainers_Container{
			FrameworkID: &mesos.FrameworkID{Value: e.Framework}, ExecutorID: &e.Executor.ExecutorID, ExecutorName: &name,
			ContainerID: id, ContainerStatus: e.status(),
			ResourceStatistics: e.stats,
		})
	}
	return out, err
}
