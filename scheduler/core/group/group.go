// Package group decides the next action of a deploy group from the state of its members. Core gathers that state,
// performs the action, and asks again.
//
// A group deploys its members in order, and undoes them in reverse if one fails. Once somebody else has submitted a
// change of a job that the group changes, the group does neither: that change may rely on the other jobs as they are.
package group

import (
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	inProgress  = record.DeployState_DEPLOY_STATE_IN_PROGRESS
	rollingBack = record.DeployState_DEPLOY_STATE_ROLLING_BACK
	succeeded   = record.DeployState_DEPLOY_STATE_SUCCEEDED
	failed      = record.DeployState_DEPLOY_STATE_FAILED
	rolledBack  = record.DeployState_DEPLOY_STATE_ROLLED_BACK
	superseded  = record.DeployState_DEPLOY_STATE_SUPERSEDED
)

// Member is a member's record, with the present state of its job.
type Member struct {
	*record.GroupMember
	// Latest is the group's last deploy of the job: its rollback, if it has one.
	Latest Deploy
	// Scaling is the outcome of a spec that needed no deploy, or nil.
	Scaling *record.Scaling
	// HasSpec means that a later submission has left the job with the group's spec.
	HasSpec bool
	// IsBack means that the job has the spec that it had before the group.
	IsBack bool
	// IsMixed means that some instances still run another spec, although no deploy is in progress.
	IsMixed bool
	// KeepsData means that a newer version may have changed the job's persistent volumes, and that its spec does not
	// ask for a rollback in spite of that.
	KeepsData bool
}

// Deploy is the state of a deploy. Number is 0 if there is none.
type Deploy struct {
	Number uint32
	State  record.DeployState
	Reason string
	// AwaitsResume means that it begins when its job is resumed.
	AwaitsResume bool
	// IsInterruptible means that it is in progress, and is neither a rollback nor running update.before.
	IsInterruptible bool
	// StaysFailed means that it has failed, and that its policy, its data or a failed rollback keeps the job there.
	StaysFailed bool
}

func (d Deploy) isRunning() bool { return d.Number != 0 && !d.State.Terminal() && !d.AwaitsResume }
func (d Deploy) hasFailed() bool { return d.Number != 0 && d.State.Terminal() && d.State != succeeded }

// Kind is a kind of action.
type Kind uint8

// The kinds of actions. Those from Begin on concern one member.
const (
	Wait     Kind = iota // until a deploy or scaling ends
	End                  // the group, in State
	RollBack             // start to undo the group

	Begin        // deploy the member
	Skip         // pass over it
	Cancel       // its deploy in progress
	Redeploy     // the spec that it had before
	RestoreScale // the number of instances that it had before
	Remove       // the job that the group has created
	Leave        // undo no more of it
	GiveUp       // like Leave, but the group fails
)

// Action is what a group does next.
type Action struct {
	Kind   Kind
	Member int
	State  record.DeployState
	Reason string
}

// Next returns the next action of a group.
func Next(g *record.Group, members []Member) Action {
	switch g.State {
	case inProgress:
		return nextForward(g, members)
	case rollingBack:
		return nextBack(g, members)
	default:
		return Action{}
	}
}

// isContested reports whether both the group and a later submission change a job.
func (m Member) isContested() bool { return m.SupersededBy != "" && !m.Unchanged }

// stop ends a group because a member is contested. cause is the group's failure, or "".
func stop(members []Member, contested Member, cause string) Action {
	var kept []string
	undoes := "nothing"
	for _, m := range members {
		switch {
		case m.Rollback != 0 || m.Removed:
			undoes = "nothing else"
		case m.Changed && m.SupersededBy == "" && !m.Latest.hasFailed():
			kept = append(kept, m.Job)
		}
	}
	reason := fmt.Sprintf("%s has a newer change, %s, so the group stops and rolls %s back",
		contested.Job, contested.SupersededBy, undoes)
	if len(kept) > 0 {
		reason += "; still on the group's version: " + strings.Join(kept, ", ")
	}
	if cause != "" {
		reason = cause + "; " + reason
	}
	return Action{Kind: End, State: superseded, Reason: reason}
}

func (m Member) leftUnchanged() string { return "is left unchanged: " + m.SupersededBy + " came later" }

// DescribeOutcome returns a verb phrase for a deploy's final state, such as "was rolled back".
func DescribeOutcome(state record.DeployState) string {
	switch state {
	case failed:
		return "failed"
	case rolledBack:
		return "was rolled back"
	default:
		return "was " + record.StateName(state)
	}
}
