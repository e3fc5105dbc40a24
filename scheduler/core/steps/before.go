package steps

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// RunsBefore reports whether the deploy of a new spec runs update.before. old is needed only for a change in place.
func RunsBefore(old, next *api.Spec, inPlace bool) bool {
	only := func(s *api.Spec) api.Spec { return api.Spec{Update: &api.Update{Before: s.Before()}} }
	return next.Before() != nil && (!inPlace || len(api.Diff(only(old), only(next))) > 0)
}

// DescribeTask returns the state of a task of j with its host, and with a detail that may be empty.
func DescribeTask(j *record.Job, t *record.Task, detail string) string {
	state := record.StateName(t.State)
	if j.GetPaused() && t.State == record.TaskState_TASK_STATE_PENDING {
		detail = j.Key + " is paused: resume it"
	}
	if t.Host != "" {
		state += " on " + t.Host
	}
	return strings.TrimSuffix(state+": "+detail, ": ")
}
