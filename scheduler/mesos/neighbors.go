package mesos

import (
	"context"
	"slices"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// isAllocatedToUs reports whether an allocated resource is in one of the scheduler's roles.
func (o *FrameworkOptions) isAllocatedToUs(r *mesos.Resource) bool {
	return r.AllocationInfo == nil || o.isOwnRole(r.AllocationInfo.GetRole())
}

// neighborsOn returns what is certainly not the scheduler's on an agent.
func (o *FrameworkOptions) neighborsOn(a *master.Response_GetAgents_Agent) (n placement.Neighbors) {
	for i := range a.AllocatedResources {
		r := &a.AllocatedResources[i]
		if r.Disk == nil && (r.Revocable != nil || !o.isAllocatedToUs(r)) {
			n.Used = n.Used.Plus(amountOf(r.Name, r.Scalar.GetValue()))
		}
	}
	for i := range a.TotalResources {
		r := &a.TotalResources[i]
		if volumeOf(r) != "" {
			continue // only core knows whose cluster it is
		}
		if isVolume(r) {
			n.Volumes++
		}
		if role := reservedFor(r); !o.isFor(r, o.Role) && !o.isOwnRole(role) {
			n.Roles = append(n.Roles, role)
		}
	}
	slices.Sort(n.Roles)
	n.Roles = slices.Compact(n.Roles)
	return n
}

// GET_AGENTS silently leaves out the resources of roles that a principal may not view. The older endpoint /slaves has
// complete sums beside the filtered lists, so their difference is what it hides.

// slavesResponse is a master's response to /slaves.
type slavesResponse struct {
	Slaves []slaveSums
}

type slaveSums struct {
	ID          string
	Total       resourceSums            `json:"resources"`
	Unreserved  resourceSums            `json:"unreserved_resources"`
	Used        resourceSums            `json:"used_resources"`
	VisibleRole map[string]resourceSums `json:"reserved_resources"`
	VisibleUse  []struct {
		Name   string
		Scalar struct{ Value float64 }
	} `json:"used_resources_full"`
}

type resourceSums struct {
	CPUs, Mem, Disk, GPUs float64

	RevocableCPUs float64 `json:"cpus_revocable"`
	RevocableMem  float64 `json:"mem_revocable"`
}

func (s resourceSums) amounts() placement.Amounts {
	return placement.Amounts{CPUs: toMillis(s.CPUs + s.RevocableCPUs), Memory: toMillis(s.Mem + s.RevocableMem),
		Disk: toMillis(s.Disk), GPUs: toMillis(s.GPUs)}
}

// addTo adds what the master hides of an agent. A hidden role may be the scheduler's own, and its disk may have volumes.
func (s *slaveSums) addTo(a *placement.Agent) {
	used, reserved := s.Used.amounts(), s.Total.amounts().Above(s.Unreserved.amounts())
	for _, r := range s.VisibleUse {
		used = used.Above(amountOf(r.Name, r.Scalar.Value))
	}
	for _, sums := range s.VisibleRole {
		reserved = reserved.Above(sums.amounts())
	}
	a.Allocated = a.Allocated.Plus(used)
	a.Neighbors.IsPartial = reserved.Disk > 0
	if reserved != (placement.Amounts{}) {
		a.Neighbors.Roles = append(a.Neighbors.Roles, hiddenRole)
	}
}

// hiddenRole stands for the roles that the scheduler's principal may not view.
const hiddenRole = "(hidden)"

// addHiddenNeighbors completes a list of agents from a master that may hide roles.
func (s *session) addHiddenNeighbors(ctx context.Context, agents []placement.Agent) {
	var response slavesResponse
	if err := s.driver.getJSON(ctx, s.master, "/slaves", &response); err != nil {
		s.logFailure(readHiddenUse, err)
	}
	byID := make(map[string]*slaveSums, len(response.Slaves))
	for i := range response.Slaves {
		byID[response.Slaves[i].ID] = &response.Slaves[i]
	}
	for i := range agents {
		if sums := byID[agents[i].ID]; sums != nil {
			sums.addTo(&agents[i])
		} else {
			agents[i].Neighbors.IsPartial = true
		}
	}
}
