package executor

import (
	"context"
	"log"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Agents measure volumes only with a disk isolator, and not at all in Docker. So the executor does.

const (
	// measureInterval is the time between two measurements, after a few quicker ones.
	measureInterval = 30 * time.Second
	// measureRest is the minimum pause after a measurement, as a multiple of its duration.
	measureRest = 20
	// lastMeasureTimeout is how long a measurement may delay the end of a task.
	lastMeasureTimeout = 500 * time.Millisecond
)

type volumeSpaces = map[string]api.VolumeSpace

// watchVolumes reports the space of the task's volumes until ctx ends. Each report is a write to the scheduler's
// journal, so small changes wait.
func (t *task) watchVolumes(ctx context.Context) {
	var reported volumeSpaces
	var reportedAt time.Time
	for pause := time.Second; retry.Sleep(ctx, pause) == nil; {
		start := time.Now()
		spaces := t.measureVolumes(ctx)
		pause = min(max(min(2*pause, measureInterval), measureRest*time.Since(start)), api.VolumeReportInterval)
		hasChanged := func(v persistentVolume) bool { return differs(reported[v.ID], spaces[v.ID], int64(v.Size)) }
		if len(spaces) > 0 &&
			(time.Since(reportedAt) >= api.VolumeReportInterval || slices.ContainsFunc(t.volumes, hasChanged)) {
			reported, reportedAt = spaces, time.Now()
			t.reportVolumes(spaces)
		}
		releaseGarbage()
	}
}

// differs reports whether two measurements differ by more than 1% of a volume's size.
func differs(a, b api.VolumeSpace, size int64) bool {
	used, free := a.Used-b.Used, min(a.Free, size)-min(b.Free, size)
	return max(used, -used, free, -free) > size/100
}

// measureVolumes leaves out the volumes that cannot be measured completely.
func (t *task) measureVolumes(ctx context.Context) volumeSpaces {
	spaces := volumeSpaces{}
	for _, v := range t.volumes {
		space, err := v.Measure(ctx)
		if err == nil {
			spaces[v.ID] = space
		} else if ctx.Err() == nil {
			log.Printf("measure volume %s: %v", v.Name, err)
		}
	}
	return spaces
}

// lastVolumeSpaces returns the measurements for the last update, which are the only ones of a short task.
func (t *task) lastVolumeSpaces() volumeSpaces {
	if len(t.volumes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), lastMeasureTimeout)
	defer cancel()
	return t.measureVolumes(ctx)
}

// reportVolumes repeats the last update of a running task, with measurements that no later one repeats.
func (t *task) reportVolumes(spaces volumeSpaces) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lastReport.Phase == api.PhaseRun {
		t.lastReport.Volumes = spaces
		t.sendLocked(t.lastStatus, t.lastReport)
		t.lastReport.Volumes = nil
	}
}
