package httpapi

import (
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// hungAfter is how long a cron's run may keep later ones from starting, if its spec sets no limit.
const hungAfter = time.Hour

// hungRunProblems reports a run that blocks the schedule of a cron, and that nothing else would end or report. oldest
// is the live task that was launched first, or nil.
func (s *common) hungRunProblems(v *engine.View, r *record.Job, oldest *record.Task) []api.Attention {
	if oldest == nil || r.Paused {
		return nil
	}
	current, launched := s.specs.Get(v.Deploy(r.Key, r.Deploy)), s.specs.Get(v.Deploy(r.Key, oldest.Deploy))
	if current == nil || current.Schedule == nil || launched == nil {
		return nil
	}
	schedule := current.Spec.Schedule
	startsLaterRuns := schedule.Overlap == api.OverlapAllow || schedule.Overlap == api.OverlapReplace
	hasLimit := launched.Spec.Timeout != 0 || schedule.SucceedWithin != 0
	if startsLaterRuns || hasLimit {
		return nil
	}
	due := current.Schedule.Next(millis(oldest.LaunchedAt).Add(hungAfter))
	if due.IsZero() || due.Unix() > r.DecidedThrough {
		return nil
	}
	return []api.Attention{{Reason: api.AttentionRunMissed, Task: oldest.Id, At: second(due.Unix()),
		Message: fmt.Sprintf("scheduled runs do not start: an earlier one is still active, and has no timeout; "+
			"`perigee cancel %s/%s` ends it", r.Key, oldest.Run)}}
}
