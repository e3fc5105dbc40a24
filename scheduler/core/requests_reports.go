package core

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// ReportAttention emits events for problems that have appeared or ended. It comes from the scheduler itself, which
// finds them in the view. The open ones are recorded, so that no leader repeats an event.
type ReportAttention struct{ Changes []AttentionChange }

// AttentionChange is a problem of a job, or of the cluster if it names no job.
type AttentionChange struct {
	api.Attention
	Resolved bool
}

func (op ReportAttention) cost() int              { return max(len(op.Changes), 1) }
func (ReportAttention) subject(*requests) subject { return subject{} }

func (op ReportAttention) apply(rq *requests) (Result, *Error) {
	for _, c := range op.Changes {
		switch j := rq.jobByKey[c.Job]; {
		case c.Job == "" && c.isNew(rq.cluster.Attention):
			rq.recordAttention(&rq.editCluster().Attention, c)
		case j != nil && IsReportable(j.rec, c.Reason) && c.isNew(j.rec.Attention):
			rq.jobs.recordJobAttention(j, c)
		}
	}
	return Result{}, nil
}

// IsReportable reports whether a problem of a job gets events. A removal resolves all but failed teardowns.
func IsReportable(j *record.Job, reason api.AttentionReason) bool {
	return !j.Removing || reason == api.AttentionTeardownFailed
}

func (c AttentionChange) isNew(open []string) bool {
	return slices.Contains(open, string(c.Reason)) == c.Resolved
}

func (s *state) recordAttention(open *[]string, c AttentionChange) {
	e := &record.Event{Job: c.Job, Reason: string(c.Reason), Message: validText(c.Message),
		Task: c.Task, Run: c.Run, Deploy: c.Deploy, Diagnosis: record.DiagnosisOf(c.Diagnosis)}
	if c.Job == "" {
		e.Object = c.Subject()
	}
	if c.Resolved {
		e.Type, *open = "attention.resolved", slices.DeleteFunc(*open, func(r string) bool { return r == e.Reason })
	} else {
		e.Type, *open = "attention.raised", append(*open, e.Reason)
	}
	s.emit(e)
}

// resolveAttention resolves all problems of a job.
func (s *state) resolveAttention(j *job) {
	for len(j.rec.Attention) > 0 {
		a := api.Attention{Job: j.rec.Key, Reason: api.AttentionReason(j.rec.Attention[0])}
		s.recordAttention(&s.editJob(j).Attention, AttentionChange{Attention: a, Resolved: true})
	}
}

// ReportRenewals records which tasks have stopped or resumed renewing their identity tokens, so that standbys and later
// leaders know it too. It comes from the scheduler itself.
type ReportRenewals struct{ Changes []RenewalChange }

// RenewalChange says whether a task's renewal of its identity tokens is overdue.
type RenewalChange struct {
	Task    string
	Overdue bool
}

func (op ReportRenewals) cost() int              { return max(len(op.Changes), 1) }
func (ReportRenewals) subject(*requests) subject { return subject{} }

func (op ReportRenewals) apply(rq *requests) (Result, *Error) {
	rq.tasks.recordRenewals(op)
	return Result{}, nil
}

// ReportAPIURLs records which tasks may have lost their way to the API. A process keeps the PERIGEE_API that it has
// started with, so only a new task helps. It comes from the scheduler itself.
type ReportAPIURLs struct{ Changes []APIURLChange }

// APIURLChange replaces the fields ApiUrls and LostApiUrl of a task.
type APIURLChange struct {
	Task string
	URLs []string
	Lost string
}

func (op ReportAPIURLs) cost() int              { return max(len(op.Changes), 1) }
func (ReportAPIURLs) subject(*requests) subject { return subject{} }

func (op ReportAPIURLs) apply(rq *requests) (Result, *Error) {
	rq.tasks.recordAPIURLs(op)
	return Result{}, nil
}

// ReportSources records the checks of images and artifacts, so that standbys and later leaders know them too. It comes
// from the scheduler itself.
type ReportSources struct{ Jobs []JobSources }

// JobSources replaces the recorded checks of a job.
type JobSources struct {
	Job            string
	Checks         []*record.SourceCheck
	ReadableStores []uint64
}

func (op ReportSources) cost() int              { return max(len(op.Jobs), 1) }
func (ReportSources) subject(*requests) subject { return subject{} }

func (op ReportSources) apply(rq *requests) (Result, *Error) {
	rq.jobs.recordSources(op)
	return Result{}, nil
}

// checkRedeploy returns an error if deploying the spec of a deploy again would undo a newer one.
func (s *state) checkRedeploy(key string, number uint32) *Error {
	if j := s.jobByKey[key]; j == nil || j.requested().rec.Number != number {
		return &Error{Kind: Superseded,
			Detail: fmt.Sprintf("%s has left deploy %d in the meantime, so nothing was changed", key, number)}
	}
	if len(s.groupsChanging(key)) > 0 {
		return conflict("a deploy group is changing %s: wait for it to end, or cancel it", key)
	}
	return nil
}
