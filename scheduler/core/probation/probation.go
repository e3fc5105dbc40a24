// Package probation decides what the crashes of a sidecar mean for a deploy. Core stores the counts, keeps tasks from
// becoming ready, and fails the deploy. The executor counts failures, and says when a sidecar has recovered.
package probation

import (
	"cmp"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
)

const (
	// Startup is how long after the start of the main process no crash counts, even if that is ready sooner. It is also
	// how long a deploy watches its first sidecars, as it would a main process without a check.
	Startup = api.DefaultReadyAfter

	// A sidecar keeps failing after maxCrashes in a row, but no sooner than minDuration after the first of them, so
	// that a short backoff does not turn a brief outage into a failed deploy.
	maxCrashes  = 3
	minDuration = 10 * time.Second

	// periodicDelay is the restart.min from which a deploy does not wait for a sidecar's next attempt.
	periodicDelay = api.Duration(time.Minute)
)

// Verdict is what a sidecar means for the deploy of its task. A higher one is worse.
type Verdict int

// The verdicts.
const (
	Pass Verdict = iota
	Wait         // it has crashed, and may yet recover
	Fail         // it keeps failing
)

// Sidecar is a sidecar of a new task whose main process is ready.
type Sidecar struct {
	Spec    api.Sidecar   // with defaults
	Process api.Process   // as last reported
	Crashes uint32        // see CountCrashes
	Elapsed time.Duration // since the task's startup ended, or since the later crash that began a series
}

// Verdict judges a sidecar that Judged has returned.
func (s Sidecar) Verdict() Verdict {
	switch {
	case s.Process.Failures == 0, s.Process.Recovered:
		return Pass
	case s.Crashes >= maxCrashes && s.Elapsed >= minDuration:
		return Fail
	case s.Spec.Restart.Min >= periodicDelay:
		return Pass
	}
	return Wait
}

// Judged returns the sidecars whose crashes count against the deploy of a service's spec with defaults.
func Judged(spec *api.Spec) (judged []api.Sidecar) {
	for _, s := range spec.Sidecars {
		if s.OnExit == api.ExitRestarts && !slices.Contains(spec.Update.IgnoreSidecars, s.Name) {
			judged = append(judged, s)
		}
	}
	return judged
}

// CountCrashes advances the number of a sidecar's consecutive crashes since the startup, from one report to the next.
func CountCrashes(crashes uint32, before, after api.Process) uint32 {
	if after.Failures < before.Failures {
		return uint32(max(after.Failures, 0))
	}
	return crashes + uint32(after.Failures-before.Failures)
}

// BeginsSeries reports whether a sidecar that was working has crashed, and none of its earlier crashes still counts.
// The arguments are those of CountCrashes.
func BeginsSeries(crashes uint32, before, after api.Process) bool {
	wasReset := after.Failures <= before.Failures
	return !IsFailing(before) && IsFailing(after) && (crashes == 0 || wasReset)
}

// IsFailing reports whether a sidecar has crashed, and has not recovered.
func IsFailing(p api.Process) bool {
	if p.Failures > 0 {
		return !p.Recovered
	}
	// Earlier executors report neither failures nor recoveries.
	hasSucceeded := p.ExitCode != nil && *p.ExitCode == 0
	return p.State == api.ProcessRestarting && !hasSucceeded
}

// KeepsFailing is like IsFailing, but takes several crashes.
func KeepsFailing(p api.Process) bool {
	return IsFailing(p) && cmp.Or(p.Failures, p.Restarts) >= maxCrashes
}

// Widespread is the number of old instances whose failing sidecar excuses a service of any size.
const Widespread = 100

// IsExcused reports whether a deploy is not to blame for a sidecar of an instance. failing lists the instances in which
// it keeps failing in the old version, out of a total.
func IsExcused(instance uint32, failing []uint32, total int) bool {
	half := max((total+1)/2, 1)
	return slices.Contains(failing, instance) || len(failing) >= min(half, Widespread)
}
