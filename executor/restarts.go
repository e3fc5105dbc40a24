package executor

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
)

// restartPolicy decides whether a sidecar is restarted after it exits. It does not read the clock.
type restartPolicy struct {
	spec     api.Sidecar   // with defaults
	failures int           // consecutive
	uptime   time.Duration // of the last process
}

type exitAction int

const (
	actionRestart exitAction = iota
	actionNone               // the task continues without the sidecar
	actionEndTask
)

// onExit returns the action for a process that exited after uptime, and the delay before a restart.
func (r *restartPolicy) onExit(ok bool, uptime time.Duration) (exitAction, time.Duration) {
	restart := r.spec.Restart
	r.uptime = uptime
	if ok || uptime >= restart.Reset.Std() {
		r.failures = 0
	}
	if ok {
		switch r.spec.OnExit {
		case api.ExitRestarts:
			return actionRestart, restart.Min.Std()
		case api.ExitEnds:
			return actionEndTask, 0
		}
		return actionNone, 0
	}
	r.failures++
	retries := 0
	if r.spec.Retries != nil {
		retries = *r.spec.Retries
	}
	switch {
	case r.failures <= retries, r.spec.Retries == nil && r.spec.OnExit == api.ExitRestarts:
		return actionRestart, r.delay()
	case r.spec.OnExit == api.ExitLeaves:
		return actionNone, 0
	}
	return actionEndTask, 0
}

// delay doubles with each consecutive failure.
func (r *restartPolicy) delay() time.Duration {
	return retry.Backoff{Min: r.spec.Restart.Min.Std(), Max: r.spec.Restart.Max.Std()}.Delay(max(r.failures, 1))
}

const (
	// recoveryMargin is how much longer than twice its last uptime a sidecar must run to have recovered.
	recoveryMargin = 3 * time.Second
	// maxFirstRecovery limits that time after a single failure, which shows no pattern yet.
	maxFirstRecovery = 30 * time.Second
)

// recoveryTime returns how long the next process must run to show that the failures have ended.
func (r *restartPolicy) recoveryTime() time.Duration {
	limit := r.spec.Restart.Reset.Std()
	if r.failures == 1 {
		limit = min(limit, maxFirstRecovery)
	}
	return min(2*r.uptime+recoveryMargin, limit)
}
