package migrate

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Releases up to 7f30900c store the states of runs as booleans. Their numbers are reserved now, so they are unknown
// fields of a decoded record. They stay there for those releases, which restore the backups of a newer standby.

// flag is the number of such a field.
type flag = protowire.Number

// The flags of a Run.
const (
	runCancel        flag = 19
	runSkipTeardowns flag = 196
	runReplaced      flag = 197
	runLaunched      flag = 198
	runRestored      flag = 202
	runAbandoned     flag = 203
)

// The flags of an Outcome.
const (
	outcomeStopped flag = 3
	outcomeOverran flag = 5
)

// The flags of a ResolvedTask.
const (
	resolvedUndone        flag = 9
	resolvedOutstanding   flag = 10
	resolvedWasSetup      flag = 11
	resolvedBeforeHandler flag = 12
)

// flags are those that are true in a record.
type flags []flag

func (f flags) has(number flag) bool { return slices.Contains(f, number) }

func flagsOf(m record.Message) (set flags) {
	for rest := m.ProtoReflect().GetUnknown(); len(rest) > 0; {
		number, kind, length := protowire.ConsumeField(rest)
		if length < 0 {
			break
		}
		if kind == protowire.VarintType { // false is never encoded
			set = append(set, number)
		}
		rest = rest[length:]
	}
	return set
}

// upgradeFlags sets the states of a run and of its tasks from their flags.
func upgradeFlags(r *record.Run) {
	set := flagsOf(r)
	r.Stop = max(r.Stop, set.stop()) // a leader may have raised it since
	r.Reach = max(r.Reach, set.reach())
	for _, o := range r.Progress.GetTasks() {
		o.Overrun = max(o.Overrun, flagsOf(o).overrun(flow.State(o.State)))
	}
	for _, s := range r.Resolved {
		set := flagsOf(s)
		s.Cleanup = max(s.Cleanup, set.cleanup())
		if set.has(resolvedBeforeHandler) && s.FollowedBy == "" {
			s.FollowedBy = flow.UnnamedHandler
		}
	}
}

func (f flags) stop() record.RunStop {
	switch {
	case !f.has(runCancel):
		return flow.NotStopping
	case f.has(runSkipTeardowns):
		return flow.StopTeardownsToo
	case f.has(runRestored):
		return flow.StopRestored
	case f.has(runReplaced):
		return flow.StopReplaced
	}
	return flow.StopCancelled
}

func (f flags) reach() record.RunReach {
	switch {
	case f.has(runAbandoned):
		return flow.Abandoned
	case f.has(runLaunched):
		return flow.Launched
	}
	return record.RunReach_RUN_REACH_NONE
}

func (f flags) overrun(state flow.State) record.Overrun {
	wasCutShort := state == flow.Running || state == flow.Cancelled // releases up to a514cb21 lack outcomeOverran
	switch {
	case f.has(outcomeStopped) && (f.has(outcomeOverran) || wasCutShort):
		return flow.StoppedAsLate
	case f.has(outcomeOverran):
		return flow.Late
	}
	return flow.InTime
}

func (f flags) cleanup() record.Cleanup {
	switch {
	case f.has(resolvedOutstanding):
		return flow.Outstanding
	case f.has(resolvedWasSetup):
		return flow.UndoneSetup
	case f.has(resolvedUndone):
		return flow.Undone
	}
	return flow.Intact
}
