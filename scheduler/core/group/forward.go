package group

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// nextForward deploys the next member once the one before has succeeded.
func nextForward(g *record.Group, members []Member) Action {
	if slices.ContainsFunc(members, func(m Member) bool { return m.Began && m.Latest.isRunning() }) {
		return Action{}
	}
	for i, m := range members {
		if m.Began && m.Latest.hasFailed() {
			return afterFailure(g, members, i)
		}
	}
	for _, m := range members {
		if m.isContested() && !m.HasSpec {
			return stop(members, m, "")
		}
	}
	switch next := slices.IndexFunc(members, func(m Member) bool { return !m.Began }); {
	case next < 0:
		return finish(members)
	case members[next].SupersededBy != "":
		return Action{Kind: Skip, Member: next, Reason: members[next].leftUnchanged()}
	default:
		return Action{Kind: Begin, Member: next}
	}
}

func afterFailure(g *record.Group, members []Member, i int) Action {
	m, d := members[i], members[i].Latest
	cause := fmt.Sprintf("deploy %d of %s %s: %s", d.Number, m.Job, DescribeOutcome(d.State), d.Reason)
	if other, isBlocked := blocksRollback(g, members); isBlocked {
		return stop(members, other, cause)
	}
	return Action{Kind: RollBack, Member: i, Reason: cause}
}

// finish ends a group once the members that needed no deploy run their instances. They come last, and roll nothing
// back, since a later member may be what repairs them.
func finish(members []Member) Action {
	var notes []string
	isScaling := false
	for i, m := range members {
		switch scaling := m.Scaling; {
		case m.SupersededBy != "" && !m.HasSpec:
			notes = append(notes, m.Job+" "+m.leftUnchanged())
		case m.Latest.AwaitsResume:
			notes = append(notes, fmt.Sprintf("deploy %d of %s is %s", m.Deploy, m.Job, steps.AwaitsResume))
		case m.Deploy != 0 || scaling == nil:
			continue
		case !scaling.State.Terminal():
			isScaling = true
		case scaling.State != succeeded:
			reason := fmt.Sprintf("%s is not ready: %s; no job is rolled back", m.Job, scaling.Reason)
			return Action{Kind: End, Member: i, State: failed, Reason: reason}
		case scaling.Reason != "":
			notes = append(notes, m.Job+": "+scaling.Reason)
		}
	}
	if isScaling {
		return Action{}
	}
	return Action{Kind: End, State: succeeded, Reason: strings.Join(notes, "; ")}
}
