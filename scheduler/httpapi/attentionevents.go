package httpapi

import (
	"context"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// attentionInterval is the time between two scans. Some problems begin or end with time alone, without an event.
	attentionInterval = 15 * time.Second
	// A change is reported once this many scans in a row have found it, so that a flapping problem is raised once.
	scansToRaise, scansToResolve = 2, 5
	// maxAttentionChanges bounds the work of one step of the engine.
	maxAttentionChanges = 100
)

// RunAttentionEvents turns changes of "needs attention" into events while this scheduler leads, until ctx ends. It
// returns nil.
func (s *Server) RunAttentionEvents(ctx context.Context) error {
	var streaks attentionStreaks
	var apiURLs apiURLScan
	for {
		select {
		case <-time.After(attentionInterval):
		case <-ctx.Done():
			return nil
		}
		s.reportRenewals(ctx)
		s.reportAPIURLs(ctx, &apiURLs)
		due := streaks.advance(s.attentionChanges(s.Scheduler.View()))
		for batch := range slices.Chunk(due, maxAttentionChanges) {
			if _, _, err := s.Scheduler.Do(ctx, core.Request{Op: core.ReportAttention{Changes: batch}}); err != nil {
				s.Log.Debug("cannot report problems that need attention; retrying later", "error", err)
				break
			}
		}
	}
}

// attentionChanges compares the problems in a leader's view with those that events have reported.
func (s *common) attentionChanges(v *engine.View) []core.AttentionChange {
	if !v.Leads {
		return nil
	}
	all := diffAttention("", v.Cluster().GetAttention(), s.clusterProblems(v))
	v.Jobs("", func(r *record.Job) bool {
		if r.Workflow != "" || r.OneOff != "" {
			return true
		}
		if f := s.factsOf(v, r); f.quarantine == nil { // core changes no quarantined job
			problems := slices.DeleteFunc(s.attentionOf(v, r, f), func(a api.Attention) bool {
				return !core.IsReportable(r, a.Reason)
			})
			all = append(all, diffAttention(r.Key, r.Attention, problems)...)
		}
		return true
	})
	if !v.Observed.Subscribed { // some problems are not visible without Mesos
		all = slices.DeleteFunc(all, func(c core.AttentionChange) bool { return c.Resolved })
	}
	return all
}

func diffAttention(job string, reported []string, current []api.Attention) (all []core.AttentionChange) {
	for _, a := range current {
		if !slices.Contains(reported, string(a.Reason)) {
			all = append(all, core.AttentionChange{Attention: a})
		}
	}
	for _, reason := range reported {
		old := api.Attention{Job: job, Reason: api.AttentionReason(reason)}
		if !slices.ContainsFunc(current, func(a api.Attention) bool { return a.Reason == old.Reason }) {
			all = append(all, core.AttentionChange{Attention: old, Resolved: true})
		}
	}
	return all
}

// attentionStreaks counts the consecutive scans that have found each change.
type attentionStreaks map[attentionKey]int

type attentionKey struct {
	job      string
	reason   api.AttentionReason
	resolved bool
}

// advance counts a scan, and returns the changes that have lasted long enough.
func (s *attentionStreaks) advance(changes []core.AttentionChange) (due []core.AttentionChange) {
	next := attentionStreaks{}
	for _, c := range changes {
		key := attentionKey{c.Job, c.Reason, c.Resolved}
		next[key] = (*s)[key] + 1
		if next[key] >= scansToResolve || !c.Resolved && next[key] >= scansToRaise {
			due = append(due, c)
		}
	}
	*s = next
	return due
}

// reportAPIURLs records the tasks whose PERIGEE_API has left the cluster, or has returned.
func (s *common) reportAPIURLs(ctx context.Context, scan *apiURLScan) {
	for batch := range slices.Chunk(s.scanAPIURLs(scan, s.Scheduler.View(), time.Now()), maxAttentionChanges) {
		if _, _, err := s.Scheduler.Do(ctx, core.Request{Op: core.ReportAPIURLs{Changes: batch}}); err != nil {
			s.Log.Debug("cannot report outdated addresses of the API; retrying later", "error", err)
			return
		}
	}
}

// reportRenewals records the tasks whose renewals have become overdue, or have resumed.
func (s *common) reportRenewals(ctx context.Context) {
	for batch := range slices.Chunk(s.scanRenewals(s.Scheduler.View(), time.Now()), maxAttentionChanges) {
		if _, _, err := s.Scheduler.Do(ctx, core.Request{Op: core.ReportRenewals{Changes: batch}}); err != nil {
			s.Log.Debug("cannot report overdue identity tokens; retrying later", "error", err)
			return
		}
	}
}

func (s *common) scanRenewals(v *engine.View, now time.Time) (changes []core.RenewalChange) {
	issued := s.renewals.takeIssued()
	previous := s.renewals.silentSince
	s.renewals.silentSince = map[string]time.Time{}
	if !v.Leads || s.Issuer == nil {
		return nil
	}
	maxSilence := s.Issuer.TTL / 2 // executors renew after a quarter
	v.Tasks("", func(t *record.Task) bool {
		if t.State != record.TaskState_TASK_STATE_RUNNING {
			return true
		}
		if p := s.specs.Get(v.Deploy(t.Job, t.Deploy)); p == nil || p.Spec.Identity == nil {
			return true
		}
		since, isKnown := previous[t.Id]
		if issued[t.Id] || !isKnown {
			since = now
		}
		s.renewals.silentSince[t.Id] = since
		staysOverdue := t.TokensOverdue && !issued[t.Id]
		if isOverdue := staysOverdue || now.Sub(since) >= maxSilence; isOverdue != t.TokensOverdue {
			changes = append(changes, core.RenewalChange{Task: t.Id, Overdue: isOverdue})
		}
		return true
	})
	return changes
}
