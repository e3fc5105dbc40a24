package core

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Owner is the unit that is quarantined if work for it fails. The zero value stands for the whole cluster.
type Owner struct {
	Kind api.QuarantineKind
	Name string
}

// Work identifies core's current activity and its owner.
type Work struct {
	Owner
	Activity Activity
	// Request is the ID of the request that is being executed, 0 if there is none.
	Request uint64
}

// Activity completes the sentence "the scheduler failed while ...".
type Activity string

// The activities of core.
const (
	Loading     Activity = "loading its state"
	Executing   Activity = "executing a request"
	Updating    Activity = "handling a status update"
	Applying    Activity = "handling an event"
	Firing      Activity = "handling a timer"
	Reconciling Activity = "reconciling it"
	Advancing   Activity = "advancing it"
	Placing     Activity = "placing a task"
	Explaining  Activity = "explaining why a task is pending"
)

// Tracer is called whenever core turns to other work. If Load, Step or Observe panics or never returns, the
// last call names the cause.
type Tracer func(Work)

// tracker reports changes of the current work to a Tracer.
type tracker struct {
	tracer  Tracer // may be nil
	current Work
}

func (t *tracker) set(w Work) {
	if t.tracer != nil && w != t.current {
		t.current = w
		t.tracer(w)
	}
}

// cluster begins work that belongs to no job.
func (t *tracker) cluster(a Activity) { t.set(Work{Activity: a}) }

// job begins work for a job, which may be nil.
func (t *tracker) job(j *job, a Activity) { t.set(Work{Owner: j.owner(), Activity: a}) }

// task begins work for a task, which may be nil.
func (t *tracker) task(tk *task, a Activity) { t.set(Work{Owner: tk.owner(), Activity: a}) }

// group begins work for a deploy group.
func (t *tracker) group(id string) {
	t.set(Work{Owner: Owner{api.QuarantineGroup, id}, Activity: Advancing})
}

func (j *job) owner() Owner {
	if j == nil {
		return Owner{}
	}
	return JobOwner(j.rec)
}

// owner returns the workflow while the task belongs to a child run of an active workflow run, and its job's owner
// otherwise.
func (t *task) owner() Owner {
	switch {
	case t == nil:
		return Owner{}
	case t.run != nil && t.run.parent != nil:
		return t.run.parent.job.owner()
	}
	return t.job.owner()
}

// JobOwner returns the owner of a job's work: its workflow if it belongs to one, and otherwise the job itself.
func JobOwner(j *record.Job) Owner {
	return Owner{api.QuarantineJob, cmp.Or(j.GetWorkflow(), j.GetKey())}
}

// Key returns the journal key of the owner's quarantine record.
func (o Owner) Key() string { return record.QuarantineKey(string(o.Kind), o.Name) }

// OwnerOf returns the object of a quarantine record.
func OwnerOf(q *record.Quarantine) Owner { return Owner{api.QuarantineKind(q.Kind), q.Name} }
