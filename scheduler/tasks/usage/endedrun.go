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
	s.PeakMemory = PeakMemory(t)
	if t.State == record.TaskState_TASK_STATE_FINISHED && t.UsedMemory != 0 {
		s.Runs = 1
	}
	if t.PeakMemory != 0 {
		s.TimeWithPeak, s.RunsWithPeak = elapsed, s.Runs
	}
	return s
}

// PeakMemory returns the highest memory usage that the record of a live or ended task shows, in MiB. A task that ran out
// of memory has used all of it.
func PeakMemory(t *record.Task) float64 {
	peak := math.Ceil(float64(max(t.UsedMemory, t.PeakMemory)) / 1024)
	if t.Reason == reasonMemory {
		return max(peak, float64(t.Memory))
	}
	return peak
}
