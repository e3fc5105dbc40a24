package executor

import (
	"log"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/memcg"
)

const (
	// peakInterval is the time between two readings of the task's cgroup. shortPeakInterval replaces it if the kernel's
	// high-water mark is of no use.
	peakInterval, shortPeakInterval = time.Second, 200 * time.Millisecond
	// Each report is a write to the scheduler's journal. So the pause between two doubles from firstPeakPause to
	// maxPeakPause, and a change must exceed both minMemoryChange and 1/memoryChangeShare of the peak.
	firstPeakPause, maxPeakPause       = 5 * time.Second, 30 * time.Second
	minMemoryChange, memoryChangeShare = 4 * api.MiB, 20
	// maxExecutorMemory is the most that is attributed to an executor that shares its task's cgroup. It can have more
	// when the task starts, but then releases that.
	maxExecutorMemory = 8 * api.MiB
)

// memoryUsage is a task's usage of the memory that its limit counts. It is zero if that cannot be measured.
type memoryUsage struct{ peak, shared api.Bytes }

// differs reports whether the change since an earlier usage is worth a status update.
func (u memoryUsage) differs(earlier memoryUsage, includePeak bool) bool {
	threshold := max(minMemoryChange, earlier.peak/memoryChangeShare)
	sharedChange := max(u.shared-earlier.shared, earlier.shared-u.shared)
	return sharedChange > threshold || includePeak && u.peak-earlier.peak > threshold
}

// watchMemory measures the task's memory until stop is called. It must be called before any process starts.
func (t *task) watchMemory() (stop func()) {
	if t.limit == nil {
		return func() {}
	}
	meter, err := t.limit.NewPeakMeter()
	if err != nil {
		log.Printf("the task's peak memory is unknown: %v", err)
		return func() {}
	}
	var executor api.Bytes
	if !t.limit.IsNested() {
		executor = min(api.Bytes(meter.Last().Needed()), maxExecutorMemory)
	}
	t.setMemoryUsage(0, 0)
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() { t.memoryLoop(meter, executor, done) })
	return func() {
		close(done)
		wg.Wait()
		meter.Close()
	}
}

// memoryLoop updates the task's memory usage until done is closed, and once more then. executor is the part of the
// cgroup's usage that is not the task's.
func (t *task) memoryLoop(meter *memcg.PeakMeter, executor api.Bytes, done <-chan struct{}) {
	pause, reportAt := firstPeakPause, time.Now().Add(firstPeakPause)
	for isLast := false; !isLast; {
		interval := peakInterval
		if meter.NeedsFrequentUpdates() {
			interval = shortPeakInterval
		}
		select {
		case <-time.After(interval):
		case <-done:
			isLast = true
		}
		peak, err := meter.Update()
		if err != nil {
			continue // the mark keeps the peak for the next reading
		}
		t.setMemoryUsage(api.Bytes(peak)-executor, api.Bytes(meter.Last().Shared))
		if isLast || time.Now().Before(reportAt) {
			continue
		}
		if t.reportMemory() {
			pause = min(2*pause, maxPeakPause)
			reportAt = time.Now().Add(pause)
		}
		releaseGarbage()
	}
}

func (t *task) setMemoryUsage(peak, shared api.Bytes) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.memoryUsage = memoryUsage{peak: max(peak, api.KiB), shared: shared} // a peak of 0 would mean unknown
}

// reportMemory repeats the last update of a running task if its memory usage has changed, and returns whether it did.
// The peak of a run is needed only at its end.
func (t *task) reportMemory() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	isService := t.definition.Spec.Kind == api.KindService
	if t.lastReport.Phase != api.PhaseRun || !t.memoryUsage.differs(t.reportedMemory, isService) {
		return false
	}
	t.sendLocked(t.lastStatus, t.lastReport)
	return true
}
