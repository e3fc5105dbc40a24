package core

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// An executor enforces the timeout of its task. The scheduler enforces that of a workflow, and a deadline for
// update.before. These stand still while an executor reports that it copies from its cache. Each report covers the
// time until the next, so a pause ends by itself if the task or its agent is lost.

// copyReportSlack is how late the next report of a copy may arrive, in ms.
const copyReportSlack = 2_000

// recordCopying extends the timeout that the scheduler enforces for a task's run, if there is one.
func (m *master) recordCopying(t *task, u *Update) {
	if t.run == nil || u.Source != SourceExecutor {
		return
	}
	r := t.run
	if r.parent != nil {
		r = r.parent
	}
	if r.class().spec.Timeout == 0 || r.rec.State.Terminal() {
		return
	}
	reportedAt := endedAt(u, m.wall()) + m.behind // the update may have waited for a leader
	m.runs.setCopyPause(r, extendCopyPause(r.rec.CopyPause, *u.Report.Copying, reportedAt))
}

// extendCopyPause adds a report to a pause, which may be nil.
func extendCopyPause(p *record.CopyPause, report api.CacheCopy, at int64) *record.CopyPause {
	from := max(at-report.Elapsed.Millis(), p.GetUntil())
	until := at + report.Next.Millis() + copyReportSlack
	if until <= from {
		return p
	}
	return &record.CopyPause{Total: p.GetTotal() + until - from, Until: until}
}
