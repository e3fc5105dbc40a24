package httpapi

import (
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/perigee-sched/perigee/api"
)

const (
	// maxRejections is the number of recent rejections that can be read.
	maxRejections = 500
	// rejectionLogBurst is how many rejections are logged in a burst; further ones are limited to one per second, so
	// that somebody who guesses tokens cannot fill the disk.
	rejectionLogBurst = 20
	// maxRejectionText bounds each stored text from anonymous callers, in bytes.
	maxRejectionText = 256
)

func newRejections() *recentRejections {
	return &recentRejections{logs: newRateLimiter("refusals logged", 1, rejectionLogBurst)}
}

// recentRejections is a ring buffer of the most recently rejected requests.
type recentRejections struct {
	mu         sync.Mutex
	ring       []api.RefusedRequest // the latest is before next
	next       int
	logs       *rateLimiter // limits logging
	suppressed int          // rejections not logged since the last logged one
}

// add stores a rejection. It reports whether to log it, and how many were not logged before.
func (l *recentRejections) add(r api.RefusedRequest) (log bool, suppressed int) {
	r.Time = time.Now()
	r.Path, r.Caller, r.Detail = sanitize(r.Path), sanitize(r.Caller), sanitize(r.Detail)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.ring) < maxRejections {
		l.ring = append(l.ring, r)
	} else {
		l.ring[l.next] = r
	}
	l.next = (l.next + 1) % maxRejections
	if l.logs.take("", r.Time) > 0 {
		l.suppressed++
		return false, 0
	}
	suppressed, l.suppressed = l.suppressed, 0
	return true, suppressed
}

// sanitize makes text from anonymous callers safe to display: it limits the length, and replaces
// characters that a terminal might interpret.
func sanitize(s string) string {
	s = strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) {
			return unicode.ReplacementChar
		}
		return c
	}, s[:min(len(s), maxRejectionText)])
	if len(s) >= maxRejectionText {
		s += "…"
	}
	return s
}

// latest returns the stored rejections, latest first.
func (l *recentRejections) latest() []api.RefusedRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.ring)
	oldest := l.next % max(n, 1)
	out := append(append(make([]api.RefusedRequest, 0, n), l.ring[oldest:]...), l.ring[:oldest]...)
	slices.Reverse(out)
	return out
}
