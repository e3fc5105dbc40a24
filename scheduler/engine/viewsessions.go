package engine

import "github.com/perigee-sched/perigee/scheduler/record"

// IsSignedOut reports whether a session of the web interface was ended.
func (v *View) IsSignedOut(session string) bool {
	_, ok := v.records.Get(record.SignOutKey(session)).(*record.SignOut)
	return ok
}
