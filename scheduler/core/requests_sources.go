package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// ReportSources records the checks of images and artifacts, so that standbys and later leaders know them too. It comes
// from the scheduler itself.
type ReportSources struct{ Jobs []JobSources }

// JobSources replaces the recorded checks of a job.
type JobSources struct {
	Job    string
	Checks []*record.SourceCheck
}

func (op ReportSources) cost() int              { return max(len(op.Jobs), 1) }
func (ReportSources) subject(*requests) subject { return subject{} }

func (op ReportSources) apply(rq *requests) (Result, *Error) {
	for _, report := range op.Jobs {
		if j := rq.jobByKey[report.Job]; j != nil && !j.rec.Removing {
			rq.editJob(j).Sources = report.Checks
		}
	}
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
