package executor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/internal/retry"
)

// How long a copy from the cache takes depends on the agent and on the task's CPU limit, so it uses up no timeout.

// withTimeout returns a context that ends at the task's timeout, not counting copies from the cache.
func (t *task) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	var timeout *pausableTimer
	ctx, cancel := context.WithCancelCause(ctx)
	if limit := t.definition.Spec.Timeout; limit > 0 {
		timeout = newPausableTimer(limit.Std(), func() {
			cancel(&abortError{message: fmt.Sprintf("timed out after %s", limit)})
		})
	}
	observed := artifact.WithCopyObserver(ctx, func() (done func()) {
		maxPause := t.config.FetchTotal // a disk may hang
		resume := timeout.pause(maxPause)
		copying, stopReports := context.WithTimeout(ctx, maxPause)
		var reporter sync.WaitGroup
		if t.definition.Run != "" {
			reporter.Go(func() { reportCopyProgress(copying, t.reportCopying) })
		}
		return func() {
			stopReports()
			reporter.Wait()
			resume()
		}
	})
	return observed, func() {
		timeout.stop()
		cancel(nil)
	}
}

// maxCopyReportInterval is also the most by which a scheduler overestimates a copy.
const maxCopyReportInterval = 10 * time.Second

// reportCopyProgress calls report at growing intervals until ctx is done. A fast copy costs no update.
func reportCopyProgress(ctx context.Context, report func(api.CacheCopy)) {
	start := time.Now()
	for interval := slowCopy; retry.Sleep(ctx, interval) == nil; {
		elapsed := time.Since(start).Round(time.Millisecond)
		interval = min(elapsed, maxCopyReportInterval)
		report(api.CacheCopy{Elapsed: api.Duration(elapsed), Next: api.Duration(interval)})
	}
}

// reportCopying lets the scheduler pause the timeouts that it enforces itself, such as a workflow's.
func (t *task) reportCopying(progress api.CacheCopy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lastReport.Phase == api.PhaseFetch {
		t.lastReport.Copying = &progress
		t.sendLocked(t.lastStatus, t.lastReport)
		t.lastReport.Copying = nil
	}
}

// pausableTimer is a timer for use by one goroutine. A nil one never expires.
type pausableTimer struct {
	timer    *time.Timer
	deadline time.Time
}

func newPausableTimer(limit time.Duration, expire func()) *pausableTimer {
	return &pausableTimer{timer: time.AfterFunc(limit, expire), deadline: time.Now().Add(limit)}
}

// pause stops the clock until resume is called, or for maxPause.
func (p *pausableTimer) pause(maxPause time.Duration) (resume func()) {
	if p == nil {
		return func() {}
	}
	start := time.Now()
	p.timer.Reset(time.Until(p.deadline) + maxPause)
	return func() {
		p.deadline = p.deadline.Add(min(time.Since(start), maxPause))
		p.timer.Reset(time.Until(p.deadline))
	}
}

func (p *pausableTimer) stop() {
	if p != nil {
		p.timer.Stop()
	}
}
