package fleet

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// Return is what a rollback of several jobs does with one. The zero value requests the job's default rollback.
type Return struct {
	// To is the deploy to name in the request, or 0.
	To uint32
	// Obstacle is why the job is left out, or "".
	Obstacle string
	// IsDone means that it is left out because it has returned already.
	IsDone bool
	// IsUnrelated means that the fleet has not changed it.
	IsUnrelated bool
}

var alreadyBack = Return{Obstacle: "already rolled back", IsDone: true}

// RollBack decides the rollback of a job, which must come from a response about a single job.
func RollBack(job *api.Job) Return {
	switch {
	case job.State == "removing":
		return Return{Obstacle: job.State}
	case job.RolledBack == nil && job.RollbackTo == 0:
		return Return{Obstacle: "no earlier deploy"}
	case job.RolledBack == nil || !job.LatestDeploy.State.Over():
		return Return{}
	case job.RolledBack.Refused:
		return Return{Obstacle: "rolled back more than an hour ago"}
	}
	return alreadyBack
}

// Undo is RollBack for only the changes that fleets with some IDs have made. If several have changed a job one after
// the other, it returns to before the first.
func Undo(ids []string, job *api.Job, deploys []api.Deploy) Return {
	isOwn := func(d api.Deploy) bool { return slices.Contains(ids, d.Fleet) }
	newestFirst := withoutRestarts(deploys)
	last := slices.IndexFunc(newestFirst, isOwn)
	if g := job.DeployGroup; last < 0 && g != nil && slices.Contains(ids, g.Fleet) {
		return Return{Obstacle: "deploy group " + g.ID + " has not reached it, and continues unless it is cancelled or " +
			"another of its jobs is rolled back"}
	}
	if last < 0 {
		return Return{IsUnrelated: true}
	}
	isForeign := func(d api.Deploy) bool { return !isOwn(d) && isInEffect(d, job) }
	own := newestFirst[last:]
	if i := slices.IndexFunc(own, isForeign); i >= 0 {
		own = own[:i]
	}
	own = slices.DeleteFunc(slices.Clone(own), func(d api.Deploy) bool { return !isOwn(d) })
	if !slices.ContainsFunc(own, func(d api.Deploy) bool { return isInEffect(d, job) }) {
		if own[0].State == api.DeployRollingBack {
			return Return{} // which waits for that
		}
		return alreadyBack
	}
	first := own[len(own)-1]
	earlier := slices.DeleteFunc(sortedNewestFirst(deploys), func(d api.Deploy) bool { return d.Number >= first.Number })
	back := lastWorking(earlier)
	keepsPredecessor := slices.ContainsFunc(earlier, func(d api.Deploy) bool { return d.Number == first.From })
	if i := slices.IndexFunc(newestFirst[:last], isForeign); i >= 0 && !hasReturnedTo(newestFirst[i], own[0]) {
		return afterChange(newestFirst[i], back)
	}
	isDefaultTarget := func(d api.Deploy) bool { return d.Number == job.RollbackTo && d.Digest == back.Digest }
	switch {
	case job.State == "removing":
		return Return{Obstacle: job.State}
	case job.DeployGroup != nil && job.DeployGroup.ID != own[0].Group:
		return Return{Obstacle: "deploy group " + job.DeployGroup.ID + " is about to change it"}
	case back == nil && first.From == 0:
		return Return{Obstacle: "created by that deploy"}
	case first.From != 0 && !keepsPredecessor:
		return Return{Obstacle: "its earlier deploy is no longer kept: choose one with `perigee rollback JOB --to NUMBER`"}
	case back == nil:
		return Return{Obstacle: "no earlier deploy has succeeded"}
	case slices.ContainsFunc(deploys, isDefaultTarget):
		return Return{To: job.RollbackTo} // which may be a bounce of it, or reverse a deploy in progress
	}
	return Return{To: back.Number}
}

// hasReturnedTo reports whether a change has only rolled a job back to a deploy's spec.
func hasReturnedTo(change, d api.Deploy) bool {
	isReturn := change.Kind == api.DeployOfRollback || IsRestart(change) // which stands for one that is not kept
	return isReturn && change.State == api.DeploySucceeded && change.Digest == d.Digest
}

// lastWorking returns the deploy whose spec a job had last among some, the newest first, and that has not failed. It
// returns nil if there is none.
func lastWorking(newestFirst []api.Deploy) *api.Deploy {
	for i, d := range newestFirst {
		if d.State == api.DeploySucceeded {
			return &newestFirst[i]
		}
		if d.Kind == api.DeployOfRollback { // the versions that it was to leave stay left
			return lastWorking(slices.DeleteFunc(slices.Clone(newestFirst[i+1:]),
				func(left api.Deploy) bool { return left.Number > d.Of }))
		}
	}
	return nil
}

// afterChange decides for a job that has got another deploy since the fleet's. back may be nil.
func afterChange(change api.Deploy, back *api.Deploy) Return {
	switch isReturn := change.Kind == api.DeployOfRollback && back != nil && change.Digest == back.Digest; {
	case !isReturn:
		return Return{Obstacle: fmt.Sprintf("changed since by %s", cmp.Or(change.Author, "somebody"))}
	case change.State == api.DeploySucceeded:
		return alreadyBack
	}
	return Return{} // which waits for that rollback, or continues it
}
