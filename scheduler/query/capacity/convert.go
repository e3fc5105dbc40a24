package capacity

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func millis(ms int64) api.Duration { return api.Duration(ms) * api.Duration(time.Millisecond) }

// age returns how long ago a time was, in whole seconds.
func age(s *State, at int64) api.Duration {
	return api.Duration(max(s.Now-at, 0) / 1000 * int64(time.Second))
}

func resources(a placement.Amounts) api.Resources {
	return api.Resources{
		CPUs:   float64(a.CPUs) / 1000,
		Memory: placement.BytesOf(a.Memory),
		Disk:   placement.BytesOf(a.Disk),
		GPUs:   int(a.GPUs / 1000),
	}
}
