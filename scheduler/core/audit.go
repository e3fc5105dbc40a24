package core

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// executeAudited executes a request and records its changes in the audit log, in the same journal entry. Requests that
// fail, change nothing or come from the scheduler itself are not logged.
func (rq *requests) executeAudited(r *Request) (Result, *Error) {
	subj := rq.subjectOf(r.Op)
	rq.trace.set(Work{Owner: rq.ownerOf(r.Op, subj), Activity: Executing, Request: r.ID})
	if subj.job != "" {
		rq.tenants.recordRequest(api.JobKey(subj.job).Team(), rq.now)
	}
	if r.By.Operation == "" {
		return rq.execute(r, subj.job)
	}
	runs, isStart := r.Op.(StartRuns)
	var before []auditField
	if !isStart { // there may be thousands a second, and they change nothing else
		before = rq.fieldsOf(subj)
	}
	team := rq.teamOf(subj)
	result, err := rq.execute(r, subj.job)
	if err != nil || !result.Changed {
		return result, err
	}
	subj.group, subj.webhook, subj.token = cmp.Or(subj.group, result.Group), cmp.Or(subj.webhook, result.Webhook),
		cmp.Or(subj.token, result.Token)
	a := &record.Audit{
		Operation: r.By.Operation, Token: truncateAudit(r.By.Token), From: r.By.From, Key: r.IdempotencyKey,
	}
	if isStart {
		a.After = summarizeRuns(len(runs.Runs), result.Runs)
	} else {
		oldValues, newValues := diffFields(before, rq.fieldsOf(subj))
		a.Before, a.After = encodeJSON(oldValues), encodeJSON(rq.addRequested(newValues, r.Op, result))
	}
	if subj.job == "" {
		a.Team = cmp.Or(team, rq.teamOf(subj), access.AllTeams)
	}
	e := &record.Event{
		Type: "audit.write", Job: subj.job, Actor: truncateAudit(r.Actor), Object: subj.object(), Audit: a,
	}
	if subj.task != nil {
		e.Task, e.Run = subj.task.rec.Id, subj.task.rec.Run
	}
	if subj.run != nil {
		e.Run = subj.run.rec.Id
	}
	rq.emit(e)
	return result, nil
}

// subjectOf returns the subject of an operation. Objects that the operation creates are added later. A
// test checks that it covers every user operation.
func (rq *requests) subjectOf(op Op) (s subject) {
	switch op := op.(type) {
	case PutJob:
		s.job = op.Job.Key()
	case RemoveJob:
		s.job = op.Job
	case PauseJob:
		s.job = op.Job
	case ResumeJob:
		s.job = op.Job
	case ScaleJob:
		s.job = op.Job
	case StartRuns:
		s.job = op.Job
	case StageInputs:
		s.job = op.Job
	case CancelRun:
		s.job, s.run = op.Job, rq.runs.findRun(op.Job, op.Run)
	case CancelRuns:
		s.job = op.Job
	case KillTask:
		s.task = rq.taskByID[op.Task]
		if s.task != nil {
			s.job = s.task.job.rec.Key
		}
	case PermitExec:
		s.task = rq.taskByID[op.Task]
		if s.task != nil {
			s.job = s.task.job.rec.Key
		}
	case RollBack:
		s.job = op.Job
	case Bounce:
		s.job = op.Job
	case RestartInstance:
		s.job = op.Job
		if j := rq.jobByKey[op.Job]; j != nil && j.rec.HasInstance(op.Instance) {
			s.task = j.slot(op.Instance).newest()
		}
	case SteerDeploy:
		s.job = op.Job
	case SkipHealth:
		s.job = op.Job
	case CancelGroup:
		s.group = op.ID
	case UpdateWebhook:
		s.webhook = op.ID
	case RotateSecret:
		s.webhook = op.ID
	case EnableWebhook:
		s.webhook = op.ID
	case DisableWebhook:
		s.webhook = op.ID
	case RemoveWebhook:
		s.webhook = op.ID
	case Redeliver:
		s.webhook = op.ID
	case DropDeadLetters:
		s.webhook = op.ID
	case RevokeToken:
		s.token = op.ID
	case HoldAgents:
		s.cluster = strings.Join(slices.Concat(op.Areas, op.Hosts), " ")
	case ReleaseAgents:
		s.cluster = strings.Join(slices.Concat(op.Areas, op.Hosts), " ")
	case Rebalance:
		s.cluster = truncateAudit(strings.Join(op.Jobs, " "))
	case SetQuota:
		s.quota = op.Team
	case RemoveQuota:
		s.quota = op.Team
	case Backfill:
		s.job = op.Job
	case MarkTask:
		s.job, s.run = op.Job, rq.runs.findRun(op.Job, op.Run)
	case AbandonVolume:
		s = rq.volumeSubject(op.ID)
	case RemoveVolume:
		s = rq.volumeSubject(op.ID)
	case SetPool:
		s.pool = op.Name
	case RemovePool:
		s.pool = op.Name
	case CreateSigningKey:
		s.signingKey = op.ID
	case ActivateSigningKey:
		s.signingKey = op.ID
	case RemoveSigningKey:
		s.signingKey = op.ID
	case GrantJob:
		s.grant = grantKey{op.Job, op.Team}
	case RemoveJobGrant:
		s.grant = grantKey{op.Job, op.Team}
	case SetSecret:
		s.secret = op.Name
	case RemoveSecret:
		s.secret = op.Name
	case StopWork:
		s.cluster = joinWorkKinds(op.Kinds)
	case ResumeWork:
		s.cluster = joinWorkKinds(op.Kinds)
	case ReleaseQuarantine:
		if op.Kind == api.QuarantineJob {
			s.job = op.Name
		} else {
			s.cluster = string(op.Kind) + " " + op.Name
		}
	case StepDown:
		s.cluster = rq.leader.GetScheduler()
	}
	return s
}

// findRun returns an unfinished run, nil if there is none.
func (rn *runs) findRun(job, id string) *run {
	if j := rn.jobByKey[job]; j != nil {
		for r := j.runs.first; r != nil; r = r.next {
			if r.rec.Id == id {
				return r
			}
		}
	}
	return nil
}

// teamOf returns the team whose operators may read an entry that is not about a single
// job. It is AllTeams for several teams, and "" if the subject does not exist.
func (rq *requests) teamOf(s subject) string {
	if w := rq.webhooks.byID[s.webhook]; w != nil {
		return w.rec.Team
	}
	if t := rq.tokens.byID[s.token]; t != nil {
		return t.Team
	}
	if s.grant.team != "" {
		return s.grant.team
	}
	if s.quota != "" {
		return s.quota
	}
	if owned := cmp.Or(s.secret, s.pool); owned != "" {
		team, _, _ := strings.Cut(owned, "/")
		return team
	}
	team := ""
	if g := rq.deployGroups.byID[s.group]; g != nil {
		for _, m := range g.rec.Members {
			memberTeam := api.JobKey(m.Job).Team()
			if team != "" && team != memberTeam {
				return access.AllTeams
			}
			team = memberTeam
		}
	}
	return team
}
