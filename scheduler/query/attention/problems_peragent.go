package attention

import (
	"cmp"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// uncoveredAfter is how long an instance of a per-agent service may wait for its agent before that needs attention.
// Unlike for other pending tasks, more machines would not help.
const uncoveredAfter = 5 * time.Minute

// queuedAt returns when a pending task began to wait for an agent, Unix ms.
func queuedAt(t *record.Task) int64 { return max(t.CreatedAt, t.NotBefore) }

// coverageProblems reports matching agents without an instance of a per-agent service. unplaced may be nil.
func coverageProblems(v *engine.View, r *record.Job, unplaced *record.Task) []api.Attention {
	switch {
	case r.Paused:
	case r.Uncovered != "":
		return []api.Attention{{Reason: api.AttentionAgentsUncovered, Message: Message(r.Uncovered),
			Diagnosis: api.Diagnosis{Cause: diagnose.Sentence(r.Uncovered),
				Consequence: "The service does not run on every agent that it should.",
				NextStep:    "Check the job's constraints and limits against the agents.",
				Command:     "perigee explain " + r.Key}}}
	case unplaced != nil && time.Since(millis(queuedAt(unplaced))) >= uncoveredAfter:
		host := cmp.Or(v.Agent(unplaced.Pin).GetHost(), unplaced.Pin)
		return []api.Attention{{Reason: api.AttentionAgentsUncovered, Task: unplaced.Id,
			At:      record.OptionalTime(queuedAt(unplaced)),
			Message: Message("an instance cannot start on "+host, v.Observed.Pinned[unplaced.Id]),
			Diagnosis: diagnose.Because(diagnose.OfPinned(r.Key, v.Observed.Pinned[unplaced.Id]),
				"The service does not run on `"+host+"`.")}}
	}
	return nil
}
