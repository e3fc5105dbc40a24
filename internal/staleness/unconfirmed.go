package staleness

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// CountUnconfirmed returns how many tasks of a job are counted by their last known state.
func CountUnconfirmed(c api.Counts) int { return c.Unconfirmed + c.UnconfirmedEndpoints }

// UnconfirmedWarning qualifies a success that may rest on the last known state of a job's tasks, or returns "".
func UnconfirmedWarning(job string, c api.Counts) string {
	n := CountUnconfirmed(c)
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%s unconfirmed, and may be dead: `perigee explain %s` says what to do",
		english.Plural(n, "task is", "tasks are"), job)
}
