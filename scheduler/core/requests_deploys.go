package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// PutJob creates a job or deploys a new spec of it.
type PutJob struct {
	Job     *admit.Job
	IfMatch *uint64
	// Create rejects the request if the job exists (If-None-Match: *).
	Create bool
	Notes
	// Variables are stored with the deploy, even if the job has it already. nil means that they are unknown.
	Variables *record.Variables
	Fleet     string // see api.DeployRequest
	// Supersede replaces an unfinished deploy, which would otherwise cause the request to be rejected.
	Supersede bool
	// Resume resumes a paused job. It is paused again if the deploy fails.
	Resume bool
	// Unchecked lets its stops go without a preflight.
	Unchecked bool
	DeployPools
	// BasedOn makes it a delayed write; see package intent.
	BasedOn *uint64
	// RedeployOf is the deploy that the spec was taken from, or 0. It must still be the requested one, and the job
	// keeps its scale.
	RedeployOf uint32

	keepsInstances bool // ignore the spec's number of instances
	// scaleSeen is the job's scale when a delayed write was asked for, or nil. A later temporary scale outlasts it.
	scaleSeen *record.ScaleSnapshot
}

func (op PutJob) cost() int { return admissionCost(op.Job) + len(op.DeployPools) }

func (op PutJob) subject(rq *requests) subject {
	s := rq.jobSubject(op.Job.Key())
	s.quarantine = cmp.Or(s.quarantine, rq.quarantined.blocking(op.Job))
	return s
}

func (op PutJob) apply(rq *requests) (Result, *Error) {
	result, err := rq.deploys.submitJob(op, cmp.Or(op.Author, rq.actor))
	if err == nil && op.Unchecked {
		rq.rollouts.uncheckRollout(rq.jobByKey[op.Job.Key()])
	}
	return result, err
}

// Notes describe a deploy for people.
type Notes struct {
	Author, Message string // Author defaults to the actor
	Links           map[string]string
}

// RollBack returns a job to an earlier deploy. With To 0, record.JobHistory.Rollback chooses it.
type RollBack struct {
	Job     string
	To      uint32
	IfMatch *uint64
	Notes
	Supersede bool
	// Unchecked lets its stops go without a preflight.
	Unchecked bool
	// Resolved has the spec of deploy To with fresh lookups. If it is nil, the stored lookups are used.
	Resolved *admit.Job
	// BasedOn makes it a delayed write; see package intent.
	BasedOn *uint64
}

func (RollBack) cost() int                       { return 1 }
func (op RollBack) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op RollBack) apply(rq *requests) (Result, *Error) {
	return rq.withJob(op.Job, op.IfMatch, func(j *job) (Result, *Error) {
		if err := rejectTaskJob(j); err != nil {
			return Result{}, err
		}
		return rq.deploys.submitRollback(j, op, cmp.Or(op.Author, rq.actor))
	})
}

// Bounce replaces every task of a service, all at once or one instance at a time. New
// tasks start first, unless the job stops first.
type Bounce struct {
	Job         string
	Incremental bool
	IfMatch     *uint64
	Notes
	// Unchecked lets its stops go without a preflight.
	Unchecked bool
}

func (Bounce) cost() int                       { return 1 }
func (op Bounce) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op Bounce) apply(rq *requests) (Result, *Error) {
	if err := rq.rejectIfStopped(api.WorkBounces); err != nil {
		return Result{}, err
	}
	return rq.withJob(op.Job, op.IfMatch, func(j *job) (Result, *Error) { return rq.deploys.bounce(j, op, rq.actor) })
}

// RestartInstance replaces the task of one instance. The new task starts first, unless
// the job stops first.
type RestartInstance struct {
	Job      string
	Instance uint32
	Reason   string
	// Unchecked lets the stop go without a preflight.
	Unchecked bool
}

func (RestartInstance) cost() int { return 1 }

func (op RestartInstance) subject(rq *requests) subject {
	if j := rq.jobByKey[op.Job]; j != nil && j.rec.HasInstance(op.Instance) {
		if t := j.slot(op.Instance).toRestart(); t != nil {
			return rq.taskSubject(t.rec.Id)
		}
	}
	return rq.jobSubject(op.Job)
}

func (op RestartInstance) apply(rq *requests) (Result, *Error) {
	if err := rq.rejectIfStopped(api.WorkBounces); err != nil {
		return Result{}, err
	}
	rq.note("restarted_instance", op.Instance)
	return rq.withJob(op.Job, nil, func(j *job) (Result, *Error) {
		return rq.deploys.restartInstance(j, op, rq.actor)
	})
}

// SteerDeploy controls a deploy in progress.
type SteerDeploy struct {
	Job    string
	Number uint32 // 0: the one in progress
	Action Steer
	Reason string
	Full   bool   // for SteerPromote: skip the conditions of all remaining steps
	Step   uint32 // for SteerPromote: the step that the user has seen, from 1; 0: any
	// Unchecked, for SteerResume, lets the remaining stops go without a preflight.
	Unchecked bool
}

func (SteerDeploy) cost() int                       { return 1 }
func (op SteerDeploy) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op SteerDeploy) apply(rq *requests) (Result, *Error) {
	if op.Action == SteerPulse {
		rq.note("pulse_at", formatTime(rq.now))
	}
	return rq.withJob(op.Job, nil, func(j *job) (Result, *Error) { return rq.rollouts.steer(j, op, rq.actor) })
}

// Steer is a way to control a deploy in progress.
type Steer uint8

// The ways to control a deploy in progress.
const (
	SteerPause   Steer = iota + 1
	SteerResume        // after a pause by a user or a failure
	SteerPromote       // skip the remaining conditions of the current deploy step
	SteerCancel        // roll its instances back to the previous deploy
	SteerPulse         // allow it to continue for another interval
)

// PutGroup deploys several jobs one after the other, and rolls all of them back if one
// fails.
type PutGroup struct {
	Jobs []*admit.Job
	Notes
	Variables map[string]*record.Variables // by job; see PutJob
	Fleet     string                       // see api.DeployRequest
	Supersede bool
	// Unchecked lets its stops go without a preflight.
	Unchecked bool
	DeployPools
	// BasedOn makes it a delayed write for these jobs; see package intent.
	BasedOn map[string]uint64
}

func (op PutGroup) cost() int { return admissionCost(op.Jobs...) + len(op.DeployPools) }

func (op PutGroup) subject(rq *requests) subject {
	return subject{fields: rq.groupFields, team: rq.groupTeam, quarantine: rq.quarantined.blocking(op.Jobs...)}
}

func (op PutGroup) apply(rq *requests) (Result, *Error) { return rq.groups.putGroup(op, rq.actor) }

// CancelGroup rolls back a group in progress.
type CancelGroup struct{ ID, Reason string }

func (CancelGroup) cost() int { return 1 }

func (op CancelGroup) subject(rq *requests) subject {
	s := subject{object: op.ID, fields: rq.groupFields, team: rq.groupTeam, owner: Owner{api.QuarantineGroup, op.ID}}
	if g := rq.quarantined.groups[op.ID]; g != nil && !rq.quarantined.isCause(s.owner, g.cause) {
		s.quarantine = g.cause
	}
	return s
}

func (op CancelGroup) apply(rq *requests) (Result, *Error) {
	if g := rq.quarantined.groups[op.ID]; g != nil {
		return rq.quarantines.abandonGroup(g), nil
	}
	return rq.groups.cancelGroup(op, rq.actor)
}

// groupTeam returns the team of a deploy group's jobs, or "" if they have several.
func (rq *requests) groupTeam(id string) (team string) {
	if g := rq.deployGroups.byID[id]; g != nil {
		for _, m := range g.rec.Members {
			memberTeam := api.JobKey(m.Job).Team()
			if team != "" && team != memberTeam {
				return ""
			}
			team = memberTeam
		}
	}
	return team
}
