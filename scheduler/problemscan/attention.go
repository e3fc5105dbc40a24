package problemscan

import (
	"context"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A change is reported once this many scans in a row have found it, so that a flapping problem is raised once.
const scansToRaise, scansToResolve = 2, 5

// reportAttention records the changes of what needs attention that have lasted long enough.
func (s *Scanner) reportAttention(ctx context.Context, streaks *attentionStreaks) {
	due := streaks.advance(s.attentionChanges(s.Scheduler.View()))
	for batch := range slices.Chunk(due, maxChanges) {
		if _, _, err := s.Scheduler.Do(ctx, core.Request{Op: core.ReportAttention{Changes: batch}}); err != nil {
			s.Log.Debug("cannot report problems that need attention; retrying later", "error", err)
			return
		}
	}
}

// attentionChanges compares the problems in a leader's view with those that events have reported.
func (s *Scanner) attentionChanges(v *engine.View) []core.AttentionChange {
	if !v.Leads {
		return nil
	}
	all := diffAttention("", v.Cluster().GetAttention(), s.Finder.OfCluster(v))
	v.Jobs("", func(r *record.Job) bool {
		if r.Workflow != "" || r.OneOff != "" {
			return true
		}
		if f := s.Finder.FactsOf(v, r); f.Quarantine == nil { // core changes no quarantined job
			problems := slices.DeleteFunc(s.Finder.OfJob(v, r, f), func(a api.Attention) bool {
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
