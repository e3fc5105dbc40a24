package usage

import (
	"math"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// OfEndedRun returns the sums that advice on a job's size needs, from nothing but the record of a run's ended task.
func OfEndedRun(t *record.Task) *rollup.Sums {
	elapsed := float64(max(t.EndedAt-t.LaunchedAt, 1))
	s := &rollup.Sums{TaskTime: elapsed}
	if t.Sized {
		return s
	}
	began := max(t.RunningAt, t.LaunchedAt)
	s.DefaultTime = elapsed
	s.PeakCPUs = float64(t.UsedCpu) * 1000 / float64(max(t.EndedAt-began, minPeakTime))
	s.PeakMemory = math.Ceil(float64(t.UsedMemory) / 1024)
	if t.Reason == reasonMemory {
		s.PeakMemory = max(s.PeakMemory, float64(t.Memory))
	}
	if t.State == record.TaskState_TASK_STATE_FINISHED && t.UsedMemory != 0 {
		s.Runs = 1
	}
	return s
}
