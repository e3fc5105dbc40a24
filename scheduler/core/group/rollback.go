package group

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// blocksRollback returns a member whose later change ends the group's rollback. A rollback that a person has asked for
// only spares such members.
func blocksRollback(g *record.Group, members []Member) (Member, bool) {
	i := slices.IndexFunc(members, Member.isContested)
	if i < 0 || g.EndedBy != "" {
		return Member{}, false
	}
	return members[i], true
}

// nextBack undoes the members one after the other, the last one first.
func nextBack(g *record.Group, members []Member) Action {
	for i, m := range slices.Backward(members) {
		if !m.Changed {
			continue
		}
		kind, reason := m.undo(g)
		if other, isBlocked := blocksRollback(g, members); isBlocked && kind != Wait {
			return stop(members, other, g.Reason+describeRemovals(members))
		}
		return Action{Kind: kind, Member: i, Reason: reason}
	}
	reason := g.Reason + describeRemovals(members)
	for _, m := range members {
		if m.RollbackFailed {
			return Action{Kind: End, State: failed, Reason: reason + "; " + m.Job + " " + m.Reason}
		}
	}
	return Action{Kind: End, State: rolledBack, Reason: reason}
}

const keepsDataReason = "is left unchanged: it has persistent volumes, whose data its new version may have changed; " +
	"`perigee rollback` returns it to the old version, if that can read the data"

// undo returns the next action for a member that the group has changed. Only a person's cancel of the whole group
// overrules the protection of data.
func (m Member) undo(g *record.Group) (Kind, string) {
	kind, reason := m.undoChange(g)
	isCancelled := g.EndedBy != "" && g.FailedJob == ""
	startsOldVersion := kind == Cancel || kind == Redeploy
	if startsOldVersion && m.KeepsData && !isCancelled {
		return GiveUp, keepsDataReason
	}
	return kind, reason
}

func (m Member) undoChange(g *record.Group) (kind Kind, reason string) {
	d := m.Latest
	onlyScaled := m.Deploy == 0 && !m.Inherited
	wasReversedByGroup := m.Job != g.FailedJob && !m.Inherited
	switch {
	case m.SupersededBy != "":
		return Leave, m.leftUnchanged()
	case d.IsInterruptible:
		return Cancel, ""
	case d.isRunning():
		return Wait, ""
	case m.Rollback != 0 && d.hasFailed() && d.State != superseded:
		return GiveUp, "its rollback failed: " + d.Reason
	case m.Rollback != 0:
		return Leave, ""
	case m.Created:
		return Remove, ""
	case d.StaysFailed && (wasReversedByGroup || m.IsBack && m.IsMixed):
		return GiveUp, "is not rolled back: " + d.Reason
	case d.StaysFailed && m.KeepsData:
		return GiveUp, keepsDataReason
	case d.StaysFailed:
		return Leave, d.Reason
	case m.IsBack && d.hasFailed() && !m.Inherited: // it has undone itself
		return Leave, ""
	case m.IsBack, onlyScaled:
		return RestoreScale, ""
	case m.Back == 0:
		return Leave, "is left unchanged: no earlier spec of it has run"
	}
	return Redeploy, ""
}

func describeRemovals(members []Member) string {
	var jobs []string
	for _, m := range members {
		if m.Removed {
			jobs = append(jobs, m.Job)
		}
	}
	if len(jobs) == 0 {
		return ""
	}
	return "; removed " + strings.Join(jobs, ", ") + ", which the group had created"
}
