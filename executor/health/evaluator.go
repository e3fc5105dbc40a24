package health

import (
	"fmt"
	"math"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// Verdict is the consequence of a check's result. The zero Verdict means no change.
type Verdict struct {
	// ReportHealth is true if Healthy should be reported.
	ReportHealth bool
	// Healthy is true from the required successes until too many failures.
	Healthy bool
	// FailReason is why the task must be stopped, or "".
	FailReason string
	// ReportCheck is true if CheckError should be reported although it has no consequence yet. CheckError is the error
	// of the check, or "" after a success.
	ReportCheck bool
	CheckError  string
	// Successes and Failures are numbers of consecutive results. Successes are only counted up to the
	// required number.
	Successes, Failures int
}

// Result is the result of a check.
type Result struct {
	Err   error // nil for a success
	Fatal bool  // the job lists this failure as one that fails the task immediately
	// Skipped means that a failure counts and is reported, but does not end the task.
	Skipped bool
}

// Evaluator evaluates the check results of a task.
type Evaluator struct {
	isReadiness      bool // failures never end the task
	startup          time.Duration
	failureThreshold int // consecutive failures that make the task unhealthy
	successThreshold int // consecutive successes that make the task healthy

	started       bool // startup is over: a check has succeeded
	healthy       bool // reported as healthy
	wasHealthy    bool
	successStreak int // consecutive successes
	failureStreak int // consecutive failures
	interval      time.Duration
	startupDelay  time.Duration // next delay during startup
	limiter       reportLimiter // until wasHealthy
	changes       changeLimiter // afterwards
	recoveries    tokenBucket   // a task that flaps stays unready for longer
}

// initialDelay is the delay after the first check. During startup, the delay doubles up to the interval. So a task that
// starts within a second is reported as healthy promptly, not an interval later.
const initialDelay = 250 * time.Millisecond

// NewEvaluator returns an Evaluator for a task. successes is the number of consecutive successes that make it healthy.
// Unset values get their defaults.
func NewEvaluator(h api.Health, successes int) *Evaluator {
	return &Evaluator{
		startup:          orDefault(h.Startup.Std(), 60*time.Second),
		failureThreshold: orDefault(h.Failures, 3),
		successThreshold: orDefault(successes, 1),
		interval:         orDefault(h.Interval.Std(), 5*time.Second),
		startupDelay:     initialDelay,
		limiter:          newReportLimiter(),
	}
}

// NewReadinessEvaluator returns an Evaluator for which failures make a task unhealthy only until it succeeds again.
func NewReadinessEvaluator(h api.Health, successes int) *Evaluator {
	e := NewEvaluator(h, successes)
	e.isReadiness, e.startup = true, math.MaxInt64
	return e
}

func orDefault[T int | time.Duration](v, fallback T) T {
	if v <= 0 {
		return fallback
	}
	return v
}

// Observe evaluates a check that ended at the given time after the task's start.
func (e *Evaluator) Observe(elapsed time.Duration, r Result) Verdict {
	v, before := Verdict{}, e.healthy
	if r.Err == nil {
		e.observeSuccess(elapsed)
	} else {
		v.CheckError, v.FailReason = r.Err.Error(), e.observeFailure(elapsed, r)
	}
	v.Healthy, v.Successes, v.Failures = e.healthy, e.successStreak, e.failureStreak
	switch {
	case e.healthy != before || v.FailReason != "":
		v.ReportHealth = true
		e.changes.markReported(elapsed, r.Err != nil)
	case e.wasHealthy:
		v.ReportCheck = e.changes.shouldReport(elapsed, r.Err != nil)
	case e.isReadiness && r.Err != nil: // its startup has no end, so the count is news too
		v.ReportCheck = e.limiter.shouldReport(elapsed, fmt.Sprint(v.Failures, v.CheckError))
	default:
		v.ReportCheck = e.limiter.shouldReport(elapsed, v.CheckError)
	}
	return v
}

func (e *Evaluator) observeSuccess(elapsed time.Duration) {
	e.started, e.failureStreak = true, 0
	e.successStreak = min(e.successStreak+1, e.successThreshold)
	if !e.healthy && e.successStreak == e.successThreshold {
		e.healthy, e.wasHealthy = e.recoveries.take(elapsed), true
	}
}

// observeFailure returns why the task must be stopped, or "".
func (e *Evaluator) observeFailure(elapsed time.Duration, r Result) (reason string) {
	e.successStreak = 0
	e.failureStreak++
	switch {
	case e.isReadiness:
	case r.Fatal:
		reason = fmt.Sprintf("unhealthy, with a status that fails the task immediately: %v", r.Err)
	case !e.started && elapsed >= e.startup:
		reason = fmt.Sprintf("not healthy within %s of its start, last: %v", api.Duration(e.startup), r.Err)
	case e.started && e.failureStreak >= e.failureThreshold:
		reason = fmt.Sprintf("unhealthy: %d checks in a row failed, last: %v", e.failureStreak, r.Err)
	}
	e.healthy = e.healthy && reason == "" && e.failureStreak < e.failureThreshold
	if r.Skipped {
		return ""
	}
	return reason
}

// NextDelay returns the delay after a check that ended at the given time after the task's start. The delay
// never extends beyond the end of startup.
func (e *Evaluator) NextDelay(elapsed time.Duration) time.Duration {
	if e.started || elapsed >= e.startup {
		return e.interval
	}
	delay := min(e.startupDelay, e.interval)
	e.startupDelay = 2 * delay
	return min(delay, e.startup-elapsed)
}
