package rungroup

import "github.com/perigee-sched/perigee/scheduler/record"

// Reruns has the newest rerun of each run, by the ID of the run that it repeats.
type Reruns map[string]*record.Run

// Add adds a run, if it is a rerun.
func (rs Reruns) Add(r *record.Run) {
	if r.RerunOf != "" && r.Id > rs[r.RerunOf].GetId() {
		rs[r.RerunOf] = r
	}
}

// Last returns the last run in the chain of a run's reruns, which may be that run.
func (rs Reruns) Last(r *record.Run) *record.Run {
	for left := len(rs); left > 0 && rs[r.Id] != nil; left-- {
		r = rs[r.Id]
	}
	return r
}

// IsUnsuccessful reports whether a run has ended without success.
func IsUnsuccessful(r *record.Run) bool { return r.State.Terminal() && r.State != succeeded }

// Repeat says what a request does about a run that already has a rerun.
type Repeat uint8

// The values of Repeat.
const (
	RepeatFailed Repeat = iota // repeat it only if its last rerun has ended without success
	RepeatNever                // leave it out
	RepeatAlways               // repeat it in any case
)

// Decision is what happens to a requested rerun.
type Decision uint8

// The values of Decision.
const (
	Replace Decision = iota // it starts, and counts instead of the last run of the chain
	Join                    // it starts beside the last run of the chain, which is unfinished
	Skip
	Refuse
)

// Decide decides about a rerun of the run with an ID. last is the last run in that run's chain.
func (repeat Repeat) Decide(id string, last *record.Run) Decision {
	switch {
	case last.Id == id:
		return Replace
	case repeat == RepeatNever:
		return Skip
	case IsUnsuccessful(last):
		return Replace
	case repeat != RepeatAlways:
		return Refuse
	case last.State == succeeded:
		return Replace
	default:
		return Join
	}
}

// IsRepeated reports whether repeating the failures of a group leaves out the run with an ID. last is the last run in
// that run's chain. One that has failed in another group has not done the work.
func IsRepeated(id, group string, last *record.Run) bool {
	hasFailedElsewhere := last.Group != group && IsUnsuccessful(last)
	return last.Id != id && !hasFailedElsewhere
}
