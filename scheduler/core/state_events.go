package core

import (
	"cmp"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/scheduler/core/diagnose"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// setTaskState changes the state of a task, appends a timeline entry and emits an event.
func (s *state) setTaskState(t *task, to record.TaskState, message, reason string) {
	rec := s.editTask(t)
	message, reason = validText(message), validText(reason) // they may come from Mesos
	if rec.State == taskPending && to != taskPending {
		s.tenants.countTask(t, workflowOf(s.jobByKey, t.run), -1)
	}
	if t.isUnreachableInstance() {
		s.unreachable.remove(t)
	}
	rec.State, rec.StateAt = to, s.now
	if t.isUnreachableInstance() {
		s.unreachable.add(t)
		s.noteLoss(rec.Agent, rec.StateAt)
	}
	rec.Message, rec.Reason = message, reason
	awaitsCredentials := to == taskStarting && strings.HasPrefix(message, api.CredentialWaitPrefix) // by the protocol
	if awaitsCredentials != rec.Waits.GetCredentials() {
		rec.EditWaits().Credentials = awaitsCredentials
	}
	s.missing.add(t, s.now)
	m := s.scratchTimeline.Moments[0]
	m.At, m.State, m.Message, m.Reason = s.now, to, message, reason
	rec.Timeline = appendMoments(rec.Timeline, s.scratchTimeline)
	s.emitTask(t, "task."+record.StateName(to), message, reason)
}

// appendMoments appends entries to an encoded timeline.
func appendMoments(timeline []byte, more *record.Timeline) []byte {
	timeline, err := proto.MarshalOptions{}.MarshalAppend(timeline, more)
	if err != nil {
		panic(err) // fails only for invalid UTF-8, which validText removes
	}
	return trimTimeline(timeline)
}

func (s *state) emitTask(t *task, typ, message, reason string) {
	s.emit(taskEvent(t.rec, typ, message, reason))
}

func taskEvent(rec *record.Task, typ, message, reason string) *record.Event {
	e := &record.Event{Type: typ, Job: rec.Job, Task: rec.Id, Run: rec.Run, Deploy: rec.Deploy,
		Instance: rec.Instance, Attempt: rec.Attempt, Agent: rec.Agent, Host: rec.Host, Ports: rec.Ports,
		State: record.StateName(rec.State), Reason: reason, Message: message}
	if rec.State.Terminal() {
		e.Exited, e.ExitCode = rec.Exited, rec.ExitCode
	}
	return e
}

func (s *state) emitRunState(r *run, failedTasks ...api.Diagnosis) {
	s.emitRunEvent(r, "run."+record.StateName(r.rec.State), failedTasks...)
}

// emitRunEvent emits an event about a run. Consumers rely on the task and attempt of a run that has started. A workflow
// run has no task of its own, so its run ID is reported as the task. failedTasks are the causes of its failure.
func (s *state) emitRunEvent(r *run, typ string, failedTasks ...api.Diagnosis) {
	rec := r.rec
	id, attempt := rec.Task, rec.Attempts
	if r.job.kind() == api.KindWorkflow && (rec.StartedAt != 0 || rec.State == runFailed) && typ != "run.active" {
		id, attempt = rec.Id, 1
	}
	owner := rec.Parent.GetJob()
	if r.awaitingRollout() != nil {
		owner = r.job.rec.Workflow
	}
	date := ""
	if rec.State.Terminal() {
		date = r.date()
	}
	s.emit(&record.Event{Type: typ, Job: rec.Job, Run: rec.Id, Deploy: rec.Deploy,
		Workflow: owner, Date: date, Resources: rec.Resources,
		State: record.StateName(rec.State), Reason: rec.Reason, Task: id, Attempt: attempt,
		Actor: cmp.Or(s.actor, rec.RequestedBy), Diagnosis: s.diagnoseRunEvent(r, typ, date, failedTasks)})
}

// diagnoseRunEvent returns nil, except for the failure of a run that has no parent to report it.
func (s *state) diagnoseRunEvent(r *run, typ, date string, failedTasks []api.Diagnosis) *record.Diagnosis {
	if typ != "run.failed" || r.rec.Parent != nil {
		return nil
	}
	root := diagnose.OfRun(r.rec, recordOf(s.taskByID[r.rec.Task]))
	if r.job.kind() == api.KindWorkflow {
		root = diagnose.OfWorkflowRun(r.rec, failedTasks)
	}
	return record.DiagnosisOf(diagnose.Because(root, diagnose.RunFailed(r.rec.Id, date)))
}

func (s *state) emitDeploy(j *job, d *deploy, typ, reason string) {
	actor := d.rec.Author
	if typ != "deploy.started" {
		actor = cmp.Or(s.actor, actor) // another user may have paused, cancelled or promoted it
	}
	s.emit(&record.Event{Type: typ, Job: j.rec.Key, Deploy: d.rec.Number, State: record.StateName(d.rec.State),
		Reason: reason, Message: d.rec.Message, Actor: actor, Workflow: j.rec.Workflow,
		Diagnosis: diagnoseDeployEvent(j, d, typ)})
}

// diagnoseDeployEvent returns nil, except for the events that report a failure.
func diagnoseDeployEvent(j *job, d *deploy, typ string) *record.Diagnosis {
	switch typ {
	case "deploy.failed", "deploy.rolling_back", "deploy.rolled_back":
		return record.DiagnosisOf(diagnose.OfDeploy(d.rec, ""))
	case "deploy.paused":
		return record.DiagnosisOf(diagnose.OfDeploy(d.rec, steps.PausedByFailure(j.rollout.rec)))
	}
	return nil
}

func (s *state) emitGroup(g *deployGroup, typ, reason string) {
	jobs := make([]string, len(g.rec.Members))
	for i, m := range g.rec.Members {
		jobs[i] = m.Job
	}
	s.emit(&record.Event{
		Type:    typ,
		State:   record.StateName(g.rec.State),
		Reason:  reason,
		Message: g.rec.Message,
		Actor:   cmp.Or(s.actor, g.rec.Actor),
		Object:  g.rec.Id,
		About:   jobs,
	})
}

func formatMillis(ms int64) string {
	return api.Duration(time.Duration(ms) * time.Millisecond).String()
}

// Limits on an event's fields, in bytes. Together they stay far below the size of a journal entry.
const (
	maxEventText   = 16 << 10
	maxAuditChange = 64 << 10
)

// boundEvent truncates and sanitizes an event's text, so that it is encodable and fits in a journal entry.
func boundEvent(e *record.Event) {
	boundTexts(&e.Reason, &e.Message, &e.Actor, &e.Object)
	a := e.Audit
	if a == nil {
		return
	}
	boundTexts(&a.Token, &a.From, &a.Key)
	for _, change := range []*[]byte{&a.Before, &a.After} {
		if len(*change) > maxAuditChange {
			*change = encodeJSON(map[string]any{"omitted_bytes": len(*change)})
		}
	}
}

func boundTexts(texts ...*string) {
	for _, s := range texts {
		if len(*s) > maxEventText {
			*s = cut.Head(*s, maxEventText) + "…"
		}
		*s = strings.ToValidUTF8(*s, "?")
	}
}
