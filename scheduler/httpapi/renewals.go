package httpapi

import (
	"sync"
	"time"
)

// renewals finds the tasks that no longer request identity tokens. Their silence is the only sign that covers every
// cause, and executors of every version.
type renewals struct {
	mu     sync.Mutex
	issued map[string]bool // the tasks that got tokens since the last scan

	// silentSince has, by task, the last scan that followed a renewal, or else the first scan. Only scans use it.
	silentSince map[string]time.Time
}

func (r *renewals) markIssued(task string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.issued == nil {
		r.issued = map[string]bool{}
	}
	r.issued[task] = true
}

func (r *renewals) takeIssued() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	issued := r.issued
	r.issued = nil
	return issued
}
