// Package problemscan records the problems that no input to core announces. While its scheduler leads, a Scanner reads
// the view at intervals, and reports to core the tasks that no longer renew their identity tokens, the tasks whose
// PERIGEE_API has left the cluster, and changes of what needs attention, which core turns into events.
//
// Package attention decides what needs attention.
package problemscan

import (
	"context"
	"log/slog"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/query/attention"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

const (
	// scanInterval is the time between two scans. Some problems begin or end with time alone, without an event.
	scanInterval = 15 * time.Second
	// maxChanges bounds the work of one step of the engine.
	maxChanges = 100
)

// Scheduler is a Scanner's access to the scheduler. *engine.Engine implements it.
type Scheduler interface {
	Do(ctx context.Context, r core.Request) (core.Result, *engine.View, error)
	View() *engine.View
	Status() engine.Status
}

// Scanner scans the view of one scheduler. All its fields are required.
type Scanner struct {
	Scheduler Scheduler
	Finder    *attention.Finder
	Renewals  *Renewals
	// Absent returns the schedulers that were known recently, and are not among members.
	Absent func(members []lease.Member) []lease.Member
	Log    *slog.Logger
}

// Run scans while this scheduler leads, until ctx ends. It returns nil.
func (s *Scanner) Run(ctx context.Context) error {
	var streaks attentionStreaks
	var apiURLs apiURLScan
	for {
		select {
		case <-time.After(scanInterval):
		case <-ctx.Done():
			return nil
		}
		s.reportRenewals(ctx)
		s.reportAPIURLs(ctx, &apiURLs)
		s.reportAttention(ctx, &streaks)
	}
}
