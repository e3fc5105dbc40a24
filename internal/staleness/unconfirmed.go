package staleness

import (
	"github.com/perigee-sched/perigee/api"
)

// CountUnconfirmed returns how many tasks of a job are counted by their last known state.
func CountUnconfirmed(c api.Counts) int { return c.Unconfirmed + c.UnconfirmedEndpoints }
