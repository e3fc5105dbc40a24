package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func newJob(rec *record.Job) *job {
	team, stage, _ := api.JobKey(rec.Key).Split()
	return &job{entry: entryOf(rec), team: team, stage: stage, siblings: placement.NewSiblings()}
}

func (j *job) deploy(number uint32) *deploy {
	for i := len(j.deploys) - 1; i >= 0; i-- {
		if j.deploys[i].rec.Number == number {
			return j.deploys[i]
		}
	}
	return nil
}

// deploysOf gives package service the deploys of one job.
type deploysOf struct{ job *job }

func (of deploysOf) Deploy(_ string, number uint32) *record.Deploy {
	if d := of.job.deploy(number); d != nil {
		return d.rec
	}
	return nil
}

func (of deploysOf) Deploys(_ string, yield func(*record.Deploy) bool) {
	for _, d := range of.job.deploys {
		if !yield(d.rec) {
			return
		}
	}
}

// target returns the deploy whose spec the job should run.
func (j *job) target() *deploy { return j.deploy(j.rec.Deploy) }

// nextDeploy returns the number of the next deploy.
func (j *job) nextDeploy() uint32 { return max(j.rec.LastDeploy, j.rec.DeployFloor) + 1 }

// latest returns the newest deploy.
func (j *job) latest() *deploy { return j.deploys[len(j.deploys)-1] }

func (j *job) kind() api.Kind { return j.target().class.spec.Kind }

// unblock makes placement retry the job's queued tasks after one of its tasks ended, which may bring it under a limit.
func (j *job) unblock() {
	for _, d := range j.deploys {
		d.class.placing.Unblock()
	}
}

// refersTo reports whether the job or its workflow still needs a deploy.
func (j *job) refersTo(deploy uint32) bool { return j.usesDeploy(deploy) || j.neededByWorkflow(deploy) }

// usesDeploy reports whether a deploy is the job's current or stable one, or is needed for a rollout or run.
func (j *job) usesDeploy(deploy uint32) bool {
	if deploy == j.rec.Deploy || deploy == j.rec.Stable {
		return true
	}
	if r := j.rollout; r != nil && (deploy == r.rec.Deploy || deploy == r.rec.Back || deploy == r.deploy.rec.From) {
		return true
	}
	return j.runs.byDeploy[deploy] > 0 || j.accepted.byDeploy[deploy] > 0
}

// activeRollout returns the rollout of an unfinished deploy that has started to move
// instances, nil if there is none. Another deploy would interrupt it.
func (j *job) activeRollout() *jobRollout {
	if r := j.inProgress(); r != nil && !r.rec.AwaitsResume {
		return r
	}
	return nil
}

// awaitsResume reports whether a deploy waits for its job to be resumed. j is nil if the
// job is gone.
func (j *job) awaitsResume(deploy uint32) bool {
	return j != nil && j.rollout != nil && j.rollout.deploy.rec.Number == deploy && j.rollout.rec.AwaitsResume
}

// inProgress returns the rollout of an unfinished deploy, nil if there is none.
func (j *job) inProgress() *jobRollout {
	if r := j.rollout; r != nil && !r.deploy.rec.State.Terminal() {
		return r
	}
	return nil
}

// deployFor returns the deploy that a requested run starts with. i is the run's index in
// the request.
func (j *job) deployFor(n NewRun, i int) (*deploy, *Error) {
	if n.Deploy == 0 {
		return j.target(), nil
	}
	if d := j.deploy(n.Deploy); d != nil {
		return d, nil
	}
	kept := make([]uint32, len(j.deploys))
	for k, d := range j.deploys {
		kept[k] = d.rec.Number
	}
	return nil, &Error{Kind: Invalid,
		Detail: fmt.Sprintf("%s has no deploy %d, or it is no longer kept", j.rec.Key, n.Deploy),
		Fields: []api.ProblemField{
			{
				Location: fmt.Sprintf("runs[%d].deploy", i),
				Value:    n.Deploy,
				Message:  fmt.Sprintf("must be one of %v", kept),
			},
		}}
}

// isMixed reports whether it takes another deploy to get all instances onto the job's current spec: one has failed and
// could not be rolled back, or the first has not passed its update.before.
func (j *job) isMixed() bool {
	return j.rollout == nil && (j.target().rec.AwaitsBefore() || j.runsOtherVersions())
}

// runsOtherVersions reports whether some instances run, or have to start on, a spec other than the job's current one.
func (j *job) runsOtherVersions() bool {
	for _, s := range j.slots {
		if s.onOtherVersion(j.target().class.version()) != nil {
			return true
		}
	}
	return j.hasNewerVolumes()
}

// liveInstances yields the records of the live tasks of a service.
func (j *job) liveInstances(yield func(*record.Task) bool) {
	for _, s := range j.slots {
		for _, t := range s.live {
			if !yield(t.rec) {
				return
			}
		}
	}
}

// stableBefore returns the deploy that instances return to if d fails, 0 if there is none. That is never a version
// which a rollback has begun to leave.
func (j *job) stableBefore(d *deploy) uint32 {
	stable := j.deploy(j.rec.Stable)
	if left := j.unfinishedRollback(); left != nil && d.rec.Kind != record.DeployKind_DEPLOY_KIND_ROLLBACK {
		stable = j.deploy(left.rec.Of)
		if stable != nil && stable.rec.State != deploySucceeded {
			return 0
		}
	}
	if stable == nil || stable == d {
		return 0
	}
	return stable.rec.Number
}

// unfinishedRollback returns the last deploy of a rollback that the job has followed since its stable one, or nil. One
// to a later deploy does not count: it only gives a version that has never succeeded another try.
func (j *job) unfinishedRollback() *deploy {
	for d := j.target(); d != nil && d.rec.Number > j.rec.Stable; d = j.deploy(d.rec.From) {
		if d.rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK && d.rec.Of <= j.rec.Stable {
			return d
		}
	}
	return nil
}

// describeMix lists which instances run which deploy: "instances 0 to 3 run deploy 4,
// instance 4 runs nothing".
func (j *job) describeMix(n int) string {
	var parts []string
	n += len(j.rec.Vacant)
	for i := 0; i < n; {
		if !j.rec.HasInstance(uint32(i)) {
			i++
			continue
		}
		number := j.runningDeploy(i)
		k := i
		for j.rec.HasInstance(uint32(k+1)) && j.runningDeploy(k+1) == number {
			k++
		}
		label := "nothing"
		if number != 0 {
			label = fmt.Sprintf("deploy %d", number)
		}
		if k == i {
			parts = append(parts, fmt.Sprintf("instance %d runs %s", i, label))
		} else {
			parts = append(parts, fmt.Sprintf("instances %d to %d run %s", i, k, label))
		}
		i = k + 1
	}
	const limit = 20
	if len(parts) > limit {
		parts = append(slices.Clip(parts[:limit]), "…")
	}
	return strings.Join(parts, ", ")
}

// runningDeploy returns the number of the deploy that an instance runs, 0 if it has no launched task.
func (j *job) runningDeploy(instance int) uint32 {
	s := j.slot(uint32(instance))
	t := s.serving()
	if t == nil {
		t = s.newest()
	}
	if t == nil || !t.launched() {
		return 0
	}
	return t.rec.Deploy
}

// hasWithheldSet reports whether a blue-green deploy keeps one of two sets out of the endpoints.
func (j *job) hasWithheldSet() bool { return j.rec.Withheld != 0 || j.rec.ServingOnly != 0 }

// isQuiescent reports whether each instance of a spread service has exactly one task, which
// serves, and nothing is in progress.
func (j *job) isQuiescent() bool {
	if j.rollout != nil || j.rec.Paused || j.rec.Removing || !j.isSpread() {
		return false
	}
	for i := range max(len(j.slots), int(j.rec.Instances)) { // an instance that never started has no slot
		if _, isSteady := j.steadyOn(uint32(i)); isSteady != (i < int(j.rec.Instances)) {
			return false
		}
	}
	return true
}

// isSpread reports whether a job is a service whose instances are moved, or reported, if they are badly placed.
func (j *job) isSpread() bool {
	cl := j.target().class
	return cl.placing.IsRebalanced() || cl.isStateful() && j.kind() == api.KindService || j.rec.Misplaced != ""
}

// role returns the further Mesos role of the job, "" if it has the scheduler's own.
func (j *job) role() string { return j.target().class.spec.MesosRole }

// portClass returns the class whose fixed ports the job keeps, or nil.
func (j *job) portClass() *placement.Class {
	if cl := j.target().class.placing; cl.Production || !j.rec.Paused {
		return cl
	}
	return nil
}

// taskToMove returns the task of the highest instance that should move, nil if none
// should.
func (j *job) taskToMove(u *placement.Unevenness) *task {
	for i := int(j.rec.Instances) - 1; i >= 0; i-- {
		if t := j.slots[i].newest(); u.ShouldMove(t.rec) {
			return t
		}
	}
	return nil
}

// slot returns the slot of an instance. Missing ones are allocated together, up to the job's size.
func (j *job) slot(instance uint32) *slot {
	for int(instance) >= len(j.slots) {
		if len(j.spareSlots) == 0 {
			n := max(int(instance)+1, int(j.rec.Instances)) - len(j.slots)
			j.spareSlots, j.slots, j.summaries = make([]slot, n), slices.Grow(j.slots, n), slices.Grow(j.summaries, n)
		}
		j.slots, j.summaries = append(j.slots, &j.spareSlots[0]), append(j.summaries, slotSummary{})
		j.spareSlots = j.spareSlots[1:]
	}
	return j.slots[instance]
}
