package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// applyAudited applies a user's request and records its changes in the audit log, in the same journal entry. Requests
// that fail or change nothing are not logged.
func (rq *requests) applyAudited(r *Request, s subject) (Result, *Error) {
	before, teamBefore := s.read()
	result, err := r.Op.apply(rq)
	if err != nil || !result.Changed {
		return result, err
	}
	s.object = cmp.Or(s.object, result.Group, result.Webhook, result.Token)
	after, teamAfter := s.read()
	oldValues, newValues := diffFields(before, after)
	if newValues == nil && len(rq.notes) > 0 {
		newValues = map[string]any{}
	}
	for _, n := range rq.notes {
		newValues[n.name] = n.value
	}
	a := &record.Audit{
		Operation: r.By.Operation, Token: truncateAudit(r.By.Token), From: r.By.From, Key: r.IdempotencyKey,
		Before: encodeJSON(oldValues), After: encodeJSON(newValues),
	}
	if s.job == "" {
		a.Team = cmp.Or(teamBefore, teamAfter, access.AllTeams)
	}
	rq.emit(&record.Event{
		Type: "audit.write", Job: s.job, Task: s.task, Run: s.run, Object: s.object, Actor: truncateAudit(r.Actor),
		Audit: a,
	})
	return result, nil
}

func (s *subject) read() (fields []auditField, team string) {
	if s.fields != nil {
		fields = s.fields(s.object)
	}
	if s.team != nil {
		team = s.team(s.object)
	}
	return fields, team
}

// note adds an argument or a result that the subject's fields do not show to the audit entry of the current request.
func (rq *requests) note(name string, value any) {
	rq.notes = append(rq.notes, auditField{name, value})
}

func (rq *requests) noteReason(reason string, until int64) {
	if reason != "" {
		rq.note("reason", truncateAudit(reason))
	}
	if until != 0 {
		rq.note("until", formatTime(until))
	}
}
