package devcluster

import (
	"time"

	process "github.com/perigee-sched/perigee/devcluster/container"
	"github.com/perigee-sched/perigee/devcluster/model"
)

func simulatedUsage(c model.RunningContainer) process.Usage {
	return process.Usage{Memory: *mibToBytes(c.Memory) / 2}
}

// simulatedContainer is an entry of /containers. Schedulers poll it for every task, and package wire is too slow for a
// million.
type simulatedContainer struct {
	ID         string `json:"container_id"`
	Executor   string `json:"executor_id"`
	Name       string `json:"executor_name"`
	Framework  string `json:"framework_id"`
	Source     string `json:"source"`
	Statistics struct {
		Timestamp float64 `json:"timestamp"`
		CPUs      float64 `json:"cpus_soft_limit"`
		User      int     `json:"cpus_user_time_secs"`
		System    int     `json:"cpus_system_time_secs"`
		Limit     uint64  `json:"mem_limit_bytes"`
		SoftLimit uint64  `json:"mem_soft_limit_bytes"`
		Resident  uint64  `json:"mem_rss_bytes"`
	} `json:"statistics"`
	Status struct {
		Container struct {
			Value string `json:"value"`
		} `json:"container_id"`
		PID uint32 `json:"executor_pid"`
	} `json:"status"`
}

// containers returns the response to /containers. The caller must not hold the cluster's mutex.
func (s *simulator) containers() []simulatedContainer {
	s.agent.c.mu.Lock()
	running := s.agent.c.model.RunningContainers(s.agent.name)
	s.agent.c.mu.Unlock()
	now := float64(time.Now().UnixMicro()) / 1e6
	out := make([]simulatedContainer, len(running))
	for i, c := range running {
		out[i] = simulatedContainer{ID: c.ID, Executor: c.Executor.ExecutorID.Value, Name: c.Executor.GetName(),
			Framework: c.Framework, Source: c.Executor.GetSource()}
		out[i].Status.Container.Value, out[i].Status.PID = c.ID, c.PID
		stats, limit := &out[i].Statistics, *mibToBytes(c.Memory)
		stats.Timestamp, stats.CPUs = now, c.CPUs
		stats.Limit, stats.SoftLimit, stats.Resident = limit, limit, simulatedUsage(c).Memory
	}
	return out
}
