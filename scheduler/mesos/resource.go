package mesos

import (
	"math"
	"slices"
	"strings"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

// toMillis converts a scalar to thousandths, rounded like in Mesos (src/common/values.cpp: llround of a
// thousand times the value).
func toMillis(value float64) int64 { return int64(math.Round(value * 1000)) }

func fromMillis(thousandths int64) float64 { return float64(thousandths) / 1000 }

// isUsable reports whether our tasks may use a resource. It excludes resources that may be revoked or are
// shared between tasks, volumes, and disks with a source of their own.
func isUsable(r *mesos.Resource) bool {
	return r.Revocable == nil && r.Shared == nil && r.Disk == nil && r.ProviderID == nil
}

// reservedFor returns the role that a resource is reserved for, "*" if it is unreserved. It reads both
// formats: reservations (offers to frameworks with RESERVATION_REFINEMENT) and role (agents' totals).
func reservedFor(r *mesos.Resource) string {
	if n := len(r.Reservations); n > 0 {
		return r.Reservations[n-1].GetRole()
	}
	if r.Role != nil && *r.Role != "" {
		return *r.Role
	}
	return "*"
}

// isAllocatable reports whether Mesos may ever offer a resource to role: it is unreserved, or reserved for
// the role or one above it.
func isAllocatable(r *mesos.Resource, role string) bool {
	reserved := reservedFor(r)
	return reserved == "*" || reserved == role || strings.HasPrefix(role, reserved+"/")
}

// mayUse reports whether tasks of the framework may use a kind of resource.
func (o FrameworkOptions) mayUse(r *mesos.Resource) bool { return o.GPUs || r.Name != "gpus" }

// sumResources sums the usable resources that match filter, except for ports.
func sumResources(resources []mesos.Resource, filter func(*mesos.Resource) bool) (sum placement.Amounts) {
	for i := range resources {
		r := &resources[i]
		if isUsable(r) && filter(r) {
			sum = sum.Plus(amountOf(r.Name, r.Scalar.GetValue()))
		}
	}
	return sum
}

// amountOf converts a scalar resource. Those that Perigee does not use count as nothing.
func amountOf(name string, value float64) (a placement.Amounts) {
	switch amount := max(0, toMillis(value)); name {
	case "cpus":
		a.CPUs = amount
	case "mem":
		a.Memory = amount
	case "disk":
		a.Disk = amount
	case "gpus":
		a.GPUs = amount
	}
	return a
}

// portsOf returns the usable ports that match filter.
func portsOf(resources []mesos.Resource, filter func(*mesos.Resource) bool) []placement.PortRange {
	var ports []placement.PortRange
	for i := range resources {
		if r := &resources[i]; r.Name == "ports" && isUsable(r) && filter(r) {
			ports = append(ports, portRanges(r)...)
		}
	}
	return mergeRanges(ports)
}

const maxPort = 65535

func portRanges(r *mesos.Resource) []placement.PortRange {
	var ports []placement.PortRange
	for _, p := range r.Ranges.GetRange() {
		if p.Begin <= p.End && p.Begin <= maxPort {
			ports = append(ports, placement.PortRange{First: uint32(p.Begin), Last: uint32(min(p.End, maxPort))})
		}
	}
	return ports
}

// mergeRanges sorts ranges and joins those that touch or overlap.
func mergeRanges(ports []placement.PortRange) []placement.PortRange {
	if len(ports) < 2 {
		return ports
	}
	slices.SortFunc(ports, func(a, b placement.PortRange) int { return int(a.First) - int(b.First) })
	out := ports[:1]
	for _, p := range ports[1:] {
		if last := &out[len(out)-1]; p.First <= last.Last+1 {
			last.Last = max(last.Last, p.Last)
		} else {
			out = append(out, p)
		}
	}
	return out
}
