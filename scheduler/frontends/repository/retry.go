package repository

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// retryRule says which commits deploy a job again although its definition is unchanged.
type retryRule uint8

const (
	never         retryRule = iota
	withItsGroup            // those that replace its group in progress
	withItsFile             // those that change another job of its file
	withAnyCommit           // the next one
)

// retryFacts is what is recorded about the repository's last attempt to deploy a job.
type retryFacts struct {
	sync  api.SyncState
	state record.DeployState // of the group, or else of the deploy
	// isOverruled means that a person has ended the attempt, or has deployed, rolled back or removed the job since.
	isOverruled   bool
	isHeldBack    bool // by a person's change of another job in its file
	inActiveGroup bool
	// isForgotten means that a release without outcomes has dropped the group, which a person may have cancelled.
	isForgotten bool
}

func (f retryFacts) decide() retryRule {
	// A deploy that is in progress although it has failed is paused for a person's decision.
	hasFailed := f.sync == api.SyncFailed && f.state != record.DeployState_DEPLOY_STATE_IN_PROGRESS
	switch {
	case f.isOverruled:
		return never
	case hasFailed && f.isForgotten, f.isHeldBack && f.sync != api.SyncSynced:
		return withItsFile
	case hasFailed:
		return withAnyCommit
	case f.inActiveGroup:
		return withItsGroup
	}
	return never
}
