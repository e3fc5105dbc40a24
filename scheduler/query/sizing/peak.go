package sizing

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// Before is the usage of an update.before that inherits the resources of its service.
type Before struct {
	PeakMemory api.Bytes
	// IsKnown is true if a run has succeeded, and its executor has reported the true peak.
	IsKnown bool
}

// whyUnknown is the cause of tasks without a true peak.
const whyUnknown = "executors report it only if they are of this version, and have a memory cgroup"

// unknownPeak returns why the job's memory must not be reduced, or "" if its peak is known. Samples are not enough: they
// miss short peaks, and files in a tmpfs.
func (j Job) unknownPeak(s *rollup.Sums) string {
	switch {
	case j.HasUnknownPeak:
		return "the peak of a running instance is unknown: " + whyUnknown
	case j.isService() && observedWithPeak(s) < float64(minObserved):
		return fmt.Sprintf("its peak is known for less than %d minutes: %s", minObserved/rollup.Minute, whyUnknown)
	case !j.isService() && s.RunsWithPeak < minRuns:
		return fmt.Sprintf("its peak is known for fewer than %d runs: %s", minRuns, whyUnknown)
	case j.Before != nil && !j.Before.IsKnown:
		return "update.before inherits it, and its peak is unknown: set update.before.resources"
	}
	return ""
}

// observedWithPeak returns the part of s.Observed in which the true peak of the tasks is known.
func observedWithPeak(s *rollup.Sums) float64 {
	return s.Observed * min(1, s.TimeWithPeak/max(s.MeasuredTime, 1))
}

// memoryFor returns the resources.memory for a peak of a task with the spec's sidecars.
func memoryFor(peak api.Bytes, spec *api.Spec) api.Bytes {
	sidecars := (&api.Spec{Sidecars: spec.Sidecars}).Needs()
	return max(api.RoundMemory(api.Bytes(float64(peak)*headroom))-sidecars.Memory, minMemory)
}

// beforeMemory returns the resources.memory that update.before needs, or 0 if it does not inherit that.
func (j Job) beforeMemory() api.Bytes {
	if j.Before == nil {
		return 0
	}
	return memoryFor(j.Before.PeakMemory, j.Spec.BeforeJob())
}
