package rerun

import (
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core"
)

// ShareQueue puts the reruns of one request in one queue, so that they begin in order. That is the schedule's queue,
// unless all of them belong to backfills. Then they join the backfill with the lowest limit.
func ShareQueue(runs []core.NewRun) {
	strictest := slices.MinFunc(runs, func(a, b core.NewRun) int { return int(a.MaxParallel) - int(b.MaxParallel) })
	for i := range runs {
		runs[i].MaxParallel = strictest.MaxParallel
		if strictest.MaxParallel > 0 {
			runs[i].Group = strictest.Group
		}
	}
}
