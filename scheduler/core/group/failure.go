package group

import "github.com/perigee-sched/perigee/scheduler/record"

// RollbackAttentionPeriod is how long a deploy or group that was rolled back needs attention at most. Its jobs run as
// before, and nobody may ever submit them again.
const RollbackAttentionPeriod = 24 * 60 * 60 * 1000 // ms

// UnresolvedFailure returns the job to blame if a group needs attention at a time, Unix ms, and otherwise "".
func UnresolvedFailure(g *record.Group, now int64) string {
	if g.Resolved {
		return ""
	}
	switch g.State {
	case failed:
		for _, m := range g.Members {
			if m.RollbackFailed {
				return m.Job
			}
		}
		return g.FailedJob
	case rolledBack:
		if g.EndedBy == "" && now-g.EndedAt < RollbackAttentionPeriod {
			return g.FailedJob
		}
		return ""
	default:
		return ""
	}
}
