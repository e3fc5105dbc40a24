package core

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Quarantine isolates a job, deploy group or repository. It comes from the scheduler itself, not from a user, and
// changes nothing if the owner is already quarantined.
type Quarantine struct {
	Owner
	Reason string
	// About has the jobs of a deploy group, or the teams of a repository.
	About []string
}

func (Quarantine) cost() int                 { return 1 }
func (Quarantine) subject(*requests) subject { return subject{} }

func (op Quarantine) apply(rq *requests) (Result, *Error) { return rq.quarantines.begin(op) }

// ReleaseQuarantine ends a quarantine.
type ReleaseQuarantine struct{ Owner }

func (ReleaseQuarantine) cost() int { return 1 }

func (op ReleaseQuarantine) subject(rq *requests) subject {
	if op.Kind != api.QuarantineJob {
		return subject{object: string(op.Kind) + " " + op.Name}
	}
	s := rq.jobSubject(op.Name)
	s.quarantine = nil
	return s
}

func (op ReleaseQuarantine) apply(rq *requests) (Result, *Error) {
	rq.note("quarantined", false)
	return rq.quarantines.release(op)
}

// quarantineEvents has the types of the events that begin and end a quarantine.
var quarantineEvents = map[api.QuarantineKind]struct{ begin, end string }{
	api.QuarantineJob:        {"job.quarantined", "job.released"},
	api.QuarantineGroup:      {"deploy_group.quarantined", "deploy_group.released"},
	api.QuarantineRepository: {"repository.quarantined", "repository.released"},
}

// Record returns the quarantine's record and its event. The caller of core writes them itself after a failure,
// when there is no Core to do so. now is in Unix ms.
func (op Quarantine) Record(now int64) (*record.Quarantine, *record.Event) {
	q := &record.Quarantine{
		Kind: string(op.Kind), Name: op.Name, Reason: redactedText(op.Reason), At: now, About: op.About,
	}
	e := quarantineEvent(q, quarantineEvents[op.Kind].begin)
	e.At, e.Actor, e.Reason = now, byPerigee, q.Reason
	return q, e
}

func quarantineEvent(q *record.Quarantine, typ string) *record.Event {
	switch OwnerOf(q).Kind {
	case api.QuarantineJob:
		return &record.Event{Type: typ, Job: q.Name}
	case api.QuarantineGroup:
		return &record.Event{Type: typ, Object: q.Name, About: q.About, State: record.StateName(deployInProgress)}
	case api.QuarantineRepository:
	}
	return &record.Event{Type: typ, Object: q.Name, About: q.About}
}

func (qs *quarantines) begin(op Quarantine) (Result, *Error) {
	if qs.quarantined.records[op.Owner] != nil {
		return Result{}, nil
	}
	q, e := op.Record(qs.now)
	qs.quarantined.records[op.Owner] = q
	qs.put(op.Key(), q)
	qs.emit(e)
	qs.reloadFor(op.Owner)
	return Result{Changed: true}, nil
}

func (qs *quarantines) release(op ReleaseQuarantine) (Result, *Error) {
	q := qs.quarantined.records[op.Owner]
	if q == nil {
		return Result{}, &Error{Kind: NotFound, Detail: fmt.Sprintf(
			"%s %s is not quarantined: `perigee quarantine list` shows what is", op.Kind, op.Name)}
	}
	qs.lift(op.Owner)
	qs.emit(quarantineEvent(q, quarantineEvents[op.Kind].end))
	return Result{Changed: true}, nil
}

func (qs *quarantines) lift(o Owner) {
	delete(qs.quarantined.records, o)
	qs.delete(o.Key())
	qs.reloadFor(o)
}

// reloadFor requests a new Core, since only Load isolates records. Repositories need none: no decision depends on them.
func (qs *quarantines) reloadFor(o Owner) {
	qs.ready.Reload = qs.ready.Reload || o.Kind != api.QuarantineRepository
}

// blocking returns a quarantine that forbids deploying one of the jobs, or nil.
func (set *quarantineSet) blocking(jobs ...*admit.Job) *record.Quarantine {
	if len(set.jobs) == 0 {
		return nil
	}
	for _, job := range jobs {
		if q := set.overlapping(job.Spec()); q != nil {
			return q
		}
	}
	return nil
}

// isCause reports whether q is o's own quarantine, and still in force. Only then may a request remove o.
func (set *quarantineSet) isCause(o Owner, q *record.Quarantine) bool {
	return OwnerOf(q) == o && set.records[o] != nil
}

func (set *quarantineSet) removableJob(key string) *quarantinedJob {
	if j := set.jobs[key]; j != nil && set.isCause(Owner{api.QuarantineJob, key}, j.cause) {
		return j
	}
	return nil
}

func (s *state) errQuarantined(q *record.Quarantine) *Error {
	o := OwnerOf(q)
	if o.Kind == api.QuarantineJob && !s.caller.Sees(o.Name) {
		return &Error{Kind: Quarantined,
			Detail: "another job that this request involves is quarantined, so nothing was changed"}
	}
	return &Error{Kind: Quarantined, Detail: fmt.Sprintf(
		"%s is quarantined, so nothing was changed: %s. An operator releases it with `%s`",
		o.Name, q.Reason, o.Kind.ReleaseCommand(o.Name))}
}

// removeJob deletes the records of a quarantined job without interpreting them, since that may fail again. Its
// tasks are strays from then on.
//
// A job with instances in a load balancer keeps the records that an ordinary removal needs to deregister them. If that
// fails too, and the job is quarantined again, the next removal deletes the rest.
func (qs *quarantines) removeJob(j *quarantinedJob, ifMatch *uint64) (Result, *Error) {
	if err := checkRevision(newJob(j.rec), ifMatch); err != nil {
		return Result{}, err
	}
	set, q := &qs.quarantined, j.cause
	qs.lift(OwnerOf(q))
	for _, id := range sortedKeys(set.tasks) {
		if t := set.tasks[id]; t.cause == q {
			delete(set.tasks, id)
			qs.removeTask(t)
		}
	}
	deregisters := j.service != "" && !j.rec.Removing
	for _, w := range set.others[q] {
		if deregisters && qs.keepForDeregistration(j, w) {
			continue
		}
		qs.delete(w.Key)
		switch rec := w.Record.(type) {
		case *record.Run:
			if !rec.State.Terminal() {
				rec = qs.cancelRemovedRun(rec)
			}
			qs.retention.sendToHistory(rec)
		case *record.AcceptedRuns:
			for _, accepted := range rec.Runs {
				accepted = accepted.Copy()
				accepted.Job = rec.Job
				qs.cancelRemovedRun(accepted)
			}
		case *record.Deploy:
			qs.retention.sendToHistory(qs.endedDeploy(rec))
		case *record.Job:
			qs.emit(&record.Event{Type: "job.removed", Job: rec.Key})
		}
	}
	result := Result{Job: j.rec.Key, Revision: j.rec.Revision + 1, Deploy: j.rec.Deploy, Changed: true}
	if j.service != "" && !deregisters {
		result.Warnings = []string{fmt.Sprintf(
			"the load balancer still lists the job's instances in its service %q: remove them there", j.service)}
	}
	return result, nil
}

const removedInQuarantine = "the job was removed while it was quarantined"

// keepForDeregistration reports whether w is j's own record, deploy or upstreams, and prepares it for j's removal.
func (qs *quarantines) keepForDeregistration(j *quarantinedJob, w Write) bool {
	switch rec := w.Record.(type) {
	case *record.Job:
		if rec.Key != j.rec.Key {
			return false
		}
		rec = proto.CloneOf(rec)
		rec.Removing = true
		rec.Revision++
		qs.put(w.Key, rec)
		qs.emit(&record.Event{Type: "job.removing", Job: rec.Key, Actor: qs.actor})
		return true
	case *record.Deploy:
		if rec.Job != j.rec.Key {
			return false
		}
		if !rec.State.Terminal() {
			qs.put(w.Key, qs.endedDeploy(rec))
		}
		return true
	case *record.Upstreams:
		return rec.Job == j.rec.Key
	default:
		return false
	}
}

// endedDeploy returns rec, or a cancelled copy if it is in progress.
func (qs *quarantines) endedDeploy(rec *record.Deploy) *record.Deploy {
	if rec.State.Terminal() {
		return rec
	}
	rec = proto.CloneOf(rec)
	rec.State, rec.Reason, rec.EndedAt = deployCancelled, removedInQuarantine, qs.now
	return rec
}

func (qs *quarantines) removeTask(t *quarantinedTask) {
	rec := t.rec
	qs.delete(record.TaskKey(rec.Id))
	if t.deferred != nil {
		qs.delete(record.DeferredKey(rec.Id))
	}
	if t.mayBeRunning() && qs.mesos.subscribed {
		qs.call(Kill{Task: rec.Id, Agent: rec.Agent})
	}
	if !rec.State.Terminal() {
		rec = rec.Copy()
		rec.State, rec.Message, rec.Ready = taskKilled, removedInQuarantine, false
		rec.StateAt, rec.EndedAt = qs.now, qs.now
	}
	qs.retention.sendToHistory(rec)
}

// abandonGroup ends a quarantined deploy group without rolling back its members.
func (qs *quarantines) abandonGroup(g *quarantinedGroup) Result {
	qs.lift(OwnerOf(g.cause))
	rec := proto.CloneOf(g.rec)
	rec.State, rec.EndedAt = deployFailed, qs.now
	rec.Reason = "cancelled by " + qs.actor + " while it was quarantined: its jobs were not rolled back"
	for i, m := range rec.Members {
		rec.Members[i] = &record.GroupMember{Job: m.Job, Deploy: m.Deploy, Began: m.Began, Changed: m.Changed}
	}
	qs.put(record.GroupKey(rec.Id), rec)
	qs.emitGroup(&deployGroup{entry: entryOf(rec)}, "deploy_group.failed", rec.Reason)
	return Result{Group: rec.Id, Changed: true}
}

// mayAdvance reports a workflow run to the tracer, and returns whether it may continue. It waits while a job that it
// runs is quarantined, because that job's runs are not loaded.
func (fs *workflows) mayAdvance(w *run) bool {
	fs.trace.job(w.job, Advancing)
	for key := range fs.quarantined.jobs {
		if !slices.Contains(fs.dependents[key], w.job) {
			continue
		}
		for _, t := range w.job.deploy(w.rec.Deploy).class.spec.Tasks {
			if t.Run == key {
				return false
			}
		}
	}
	return true
}

// cancelRemovedRun returns a cancelled copy of an unfinished run whose record is deleted, and counts it in its group.
func (qs *quarantines) cancelRemovedRun(rec *record.Run) *record.Run {
	rec = rec.Copy()
	rec.State, rec.Reason, rec.EndedAt = runCancelled, removedInQuarantine, qs.now
	qs.countInGroup(rec)
	return rec
}
