package core

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Request is a write requested by a user.
type Request struct {
	// ID is returned in the Reply.
	ID uint64
	// Actor is the caller, for events and the audit log.
	Actor string
	// IdempotencyKey, unless empty, makes the same request execute only once. Digest
	// identifies the request: it is the SHA-256 of method, path and body.
	IdempotencyKey string
	Digest         string
	// KeyOwner is the owner of the key. Different owners may use the same key; "" is shared
	// by everybody.
	KeyOwner string
	// By goes into the audit log. Requests without an operation come from the scheduler
	// itself, and are not logged.
	By By
	// Caller restricts which jobs the request and its result may name; nil is unrestricted.
	Caller *admit.Caller
	Op     Op
}

// By is the origin of a write.
type By struct {
	Operation string // its name in the API
	Token     string // id of the token, or the identity from an OIDC issuer
	From      string // address of the client
}

// Op is the operation of a Request.
type Op interface {
	// cost implements Request.Cost.
	cost() int
	// subject returns what the operation is about. It changes nothing.
	subject(*requests) subject
	// apply executes the operation. If it fails, it has changed nothing.
	apply(*requests) (Result, *Error)
}

// subject is what an operation is about, for the audit log and for quarantines.
type subject struct {
	job, task, run string
	// object names anything else. If the operation creates it, the name comes from the result.
	object string
	// fields returns what users can change, without secrets; nil if the subject does not exist.
	fields func(object string) []auditField
	// team returns the team whose operators may read an entry without a job. Without one, it takes all teams.
	team func(object string) string

	owner      Owner              // is quarantined if the operation panics
	quarantine *record.Quarantine // forbids the operation
	preview    bool               // the operation only reports what it would do
	removes    bool               // the operation removes the job
}

// execute executes a request, unless its subject is quarantined.
func (rq *requests) execute(r *Request, s subject) (Result, *Error) {
	if s.preview {
		s.owner = Owner{} // viewers may request one
	}
	rq.trace.set(Work{Owner: s.owner, Activity: Executing, Request: r.ID})
	if s.job != "" {
		rq.tenants.recordRequest(api.JobKey(s.job).Team(), rq.now)
	}
	rq.notes = rq.notes[:0]
	deploy, isDeploy := r.Op.(interface{ poolsToSet() DeployPools })
	switch {
	case s.quarantine != nil:
		return Result{}, rq.errQuarantined(s.quarantine)
	case s.task == "" && !s.removes && rq.jobByKey[s.job] != nil && rq.jobByKey[s.job].isOneOff():
		return Result{}, conflict("%s only serves a one-off task, and can only be removed", s.job)
	case isDeploy && len(deploy.poolsToSet()) > 0:
		return rq.applyWithPools(r, s, deploy.poolsToSet())
	case r.By.Operation == "":
		return r.Op.apply(rq)
	}
	return rq.applyAudited(r, s)
}

func (rq *requests) jobSubject(key string) subject {
	return subject{
		job: key, owner: rq.jobByKey[key].owner(), quarantine: rq.quarantined.jobs[key].quarantine(),
		fields: func(string) []auditField { return rq.jobFields(key) },
	}
}

func (rq *requests) taskSubject(id string) subject {
	t := rq.taskByID[id]
	if t == nil {
		return subject{quarantine: rq.quarantined.tasks[id].quarantine()}
	}
	s := rq.jobSubject(t.job.rec.Key)
	s.task, s.run, s.fields = id, t.rec.Run, func(string) []auditField { return taskFields(t.rec) }
	return s
}

func (rq *requests) runSubject(job, id string) subject {
	s := rq.jobSubject(job)
	if r := rq.runs.findRun(job, id); r != nil {
		s.run, s.fields = id, func(string) []auditField { return runFields(r.rec) }
	}
	return s
}

// teamSubject returns the subject for an object whose name starts with its team.
func teamSubject(name string, fields func(string) []auditField) subject {
	team, _, _ := strings.Cut(name, "/")
	return subject{object: name, fields: fields, team: func(string) string { return team }}
}

// Cost estimates the work and the bytes of a request, in units of starting one run without parameters. The caller
// of core uses it to keep expensive requests from crowding out cheap ones.
func (r *Request) Cost() int { return r.Op.cost() }

const (
	bytesPerRun = 256
	// unknownCost is the cost of operations whose work depends on the state, such as the number of runs.
	unknownCost = 500
)

func admissionCost(jobs ...*admit.Job) int {
	units, bytes := 1, 0
	for _, job := range jobs {
		spec := job.Spec()
		bytes += job.Size()
		units += 4 * (1 + len(spec.Tasks)) // a job and a deploy for each, and parsing their specs
		if spec.Instances != nil || spec.Autoscale != nil {
			units += spec.InitialInstances()
		} else if spec.PerAgent {
			units += unknownCost
		}
	}
	return units + bytes/bytesPerRun
}

func textBytes(m map[string]string) (n int) {
	for k, v := range m {
		n += len(k) + len(v)
	}
	return n
}
