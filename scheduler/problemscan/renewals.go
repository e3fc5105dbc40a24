package problemscan

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Renewals finds the tasks that no longer request identity tokens. Their silence is the only sign that covers every
// cause, and executors of every version. The zero value is ready to use.
type Renewals struct {
	mu     sync.Mutex
	issued map[string]bool // the tasks that got tokens since the last scan

	// silentSince has, by task, the last scan that followed a renewal, or else the first scan. Only scans use it.
	silentSince map[string]time.Time
}

// MarkIssued notes that a task has got tokens.
func (r *Renewals) MarkIssued(task string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.issued == nil {
		r.issued = map[string]bool{}
	}
	r.issued[task] = true
}

func (r *Renewals) takeIssued() map[string]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	issued := r.issued
	r.issued = nil
	return issued
}

// reportRenewals records the tasks whose renewals have become overdue, or have resumed.
func (s *Scanner) reportRenewals(ctx context.Context) {
	for batch := range slices.Chunk(s.scanRenewals(s.Scheduler.View(), time.Now()), maxChanges) {
		if _, _, err := s.Scheduler.Do(ctx, core.Request{Op: core.ReportRenewals{Changes: batch}}); err != nil {
			s.Log.Debug("cannot report overdue identity tokens; retrying later", "error", err)
			return
		}
	}
}

func (s *Scanner) scanRenewals(v *engine.View, now time.Time) (changes []core.RenewalChange) {
	issued := s.Renewals.takeIssued()
	previous := s.Renewals.silentSince
	s.Renewals.silentSince = map[string]time.Time{}
	if !v.Leads || s.Finder.Issuer == nil {
		return nil
	}
	maxSilence := s.Finder.Issuer.TTL / 2 // executors renew after a quarter
	v.Tasks("", func(t *record.Task) bool {
		if t.State != record.TaskState_TASK_STATE_RUNNING {
			return true
		}
		if p := s.Finder.Specs.Get(v.Deploy(t.Job, t.Deploy)); p == nil || p.Spec.Identity == nil {
			return true
		}
		since, isKnown := previous[t.Id]
		if issued[t.Id] || !isKnown {
			since = now
		}
		s.Renewals.silentSince[t.Id] = since
		staysOverdue := t.TokensOverdue && !issued[t.Id]
		if isOverdue := staysOverdue || now.Sub(since) >= maxSilence; isOverdue != t.TokensOverdue {
			changes = append(changes, core.RenewalChange{Task: t.Id, Overdue: isOverdue})
		}
		return true
	})
	return changes
}
