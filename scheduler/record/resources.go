package record

import (
	"math"

	"github.com/perigee-sched/perigee/api"
)

// NewRunResources converts valid amounts to their record. It returns nil if none is set.
func NewRunResources(r *api.RunResources) *RunResources {
	if r == nil || *r == (api.RunResources{}) {
		return nil
	}
	return &RunResources{
		Cpus:   convert(r.CPUs, func(n float64) uint32 { return uint32(math.Round(n * 1000)) }),
		Memory: convert(r.Memory, func(n api.Bytes) int64 { return int64(n) }),
		Disk:   convert(r.Disk, func(n api.Bytes) int64 { return int64(n) }),
		Gpus:   convert(r.GPUs, func(n int) uint32 { return uint32(n) }),
	}
}

// API is the inverse of NewRunResources.
func (r *RunResources) API() *api.RunResources {
	if r == nil {
		return nil
	}
	return &api.RunResources{
		CPUs:   convert(r.Cpus, func(n uint32) float64 { return float64(n) / 1000 }),
		Memory: convert(r.Memory, func(n int64) api.Bytes { return api.Bytes(n) }),
		Disk:   convert(r.Disk, func(n int64) api.Bytes { return api.Bytes(n) }),
		GPUs:   convert(r.Gpus, func(n uint32) int { return int(n) }),
	}
}

// Requests returns the resources that a task requests, with its sidecars. They may be 0 in the history.
func (t *Task) Requests() api.Resources {
	return api.Resources{CPUs: float64(t.Cpus) / 1000, Memory: api.Bytes(t.Memory) * api.MiB,
		Disk: api.Bytes(t.Disk) * api.MiB, GPUs: int(t.Gpus)}
}

// convert converts an optional value.
func convert[A, B any](p *A, f func(A) B) *B {
	if p == nil {
		return nil
	}
	return new(f(*p))
}
