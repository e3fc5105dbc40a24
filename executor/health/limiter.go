package health

import "time"

// reportLimiter decides which failed checks are reported although they have no consequence yet, so that users see
// why a starting task is not healthy. It limits the rate and skips repeated messages.
type reportLimiter struct {
	last  string
	next  time.Duration // earliest time of the next report, since the task's start
	delay time.Duration // delay after that
}

const (
	firstReportAfter = 3 * time.Second // many tasks refuse connections for that long
	minReportDelay   = 10 * time.Second
	maxReportDelay   = 5 * time.Minute // the delay doubles up to this limit
)

func newReportLimiter() reportLimiter {
	return reportLimiter{next: firstReportAfter, delay: minReportDelay}
}

// shouldReport reports whether the result of a check should be reported. checkErr is its error, or "" after a success.
func (l *reportLimiter) shouldReport(elapsed time.Duration, checkErr string) bool {
	if checkErr == l.last || elapsed < l.next {
		return false
	}
	l.last, l.next = checkErr, elapsed+l.delay
	l.delay = min(2*l.delay, maxReportDelay)
	return true
}

// changeLimiter decides which checks are reported after startup: the first failure and the first success at once, and
// further failures with backoff. It compares each result with the last report, so a suppressed change is only delayed.
type changeLimiter struct {
	changes     tokenBucket
	isFailing   bool          // as last reported
	next, delay time.Duration // as in reportLimiter
}

func (l *changeLimiter) shouldReport(elapsed time.Duration, isFailing bool) bool {
	if isFailing != l.isFailing {
		ok := l.changes.take(elapsed)
		if ok {
			l.markReported(elapsed, isFailing)
		}
		return ok
	}
	if !isFailing || elapsed < l.next {
		return false
	}
	l.delay = min(2*l.delay, maxReportDelay)
	l.next = elapsed + l.delay
	return true
}

func (l *changeLimiter) markReported(elapsed time.Duration, isFailing bool) {
	l.isFailing, l.next, l.delay = isFailing, elapsed+minReportDelay, minReportDelay
}

// tokenBucket allows flapBurst events at once, and then one per flapInterval. The zero value is full.
type tokenBucket struct{ fullAt time.Duration }

const (
	flapBurst    = 6
	flapInterval = 30 * time.Second
)

func (b *tokenBucket) take(now time.Duration) bool {
	fullAt := max(b.fullAt, now) + flapInterval
	if fullAt > now+flapBurst*flapInterval {
		return false
	}
	b.fullAt = fullAt
	return true
}
