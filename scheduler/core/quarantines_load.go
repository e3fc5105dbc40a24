package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Load stores the records of quarantined jobs separately instead of linking them. No timer, offer or deploy can reach
// them, so no other code has to check for a quarantine.

// quarantineSet holds the quarantines and the records that they exclude from loading.
type quarantineSet struct {
	records map[Owner]*record.Quarantine
	jobs    map[string]*quarantinedJob   // by key, including task jobs
	tasks   map[string]*quarantinedTask  // by ID
	groups  map[string]*quarantinedGroup // unfinished ones, by ID
	// others has the records of each quarantined job, except for its tasks.
	others map[*record.Quarantine][]Write
	// borrowed has the loaded jobs that have child runs of a quarantined workflow.
	borrowed map[string]*record.Quarantine
	// released has the deferred updates of tasks that are no longer quarantined, until Elected.
	released []*record.DeferredUpdates
}

type quarantinedJob struct {
	rec     *record.Job
	cause   *record.Quarantine
	service string // load balancer service with its instances, if any
}

type quarantinedTask struct {
	rec      *record.Task
	cause    *record.Quarantine
	deferred *record.DeferredUpdates // nil if there are none
}

// quarantinedGroup is a deploy group that is quarantined, or has a quarantined member.
type quarantinedGroup struct {
	rec   *record.Group
	cause *record.Quarantine
}

func newQuarantineSet() quarantineSet {
	return quarantineSet{records: map[Owner]*record.Quarantine{}, jobs: map[string]*quarantinedJob{},
		tasks:  map[string]*quarantinedTask{},
		groups: map[string]*quarantinedGroup{}, others: map[*record.Quarantine][]Write{},
		borrowed: map[string]*record.Quarantine{}}
}

func (j *quarantinedJob) quarantine() *record.Quarantine {
	if j == nil {
		return nil
	}
	return j.cause
}

func (t *quarantinedTask) quarantine() *record.Quarantine {
	if t == nil {
		return nil
	}
	return t.cause
}

// mayBeRunning reports whether the task may still run on its agent.
func (t *quarantinedTask) mayBeRunning() bool {
	return !t.rec.State.Terminal() && t.rec.State != taskPending && len(t.deferred.GetFinal()) == 0
}

// hasTaskOn reports whether a quarantined task may still run on a machine.
func (a *quarantineSet) hasTaskOn(host string) bool {
	for _, t := range a.tasks {
		if t.rec.Host == host && t.mayBeRunning() {
			return true
		}
	}
	return false
}

// overlapping returns the quarantine of a job that a spec would overwrite or run, or whose load balancer service it
// would take over. It returns nil if there is none.
func (a *quarantineSet) overlapping(spec *api.Spec) *record.Quarantine {
	keys := []string{spec.Job}
	for _, name := range sortedKeys(spec.Tasks) {
		keys = append(keys, spec.JobOf(name))
	}
	for _, key := range keys {
		if j := a.jobs[key]; j != nil {
			return j.cause
		}
	}
	if spec.Balancer == nil {
		return nil
	}
	service := spec.WithDefaults().Balancer.Service
	for _, key := range sortedKeys(a.jobs) {
		if j := a.jobs[key]; j.service == service {
			return j.cause
		}
	}
	return nil
}

// isolateQuarantined moves quarantined records from the loader to the quarantine set, before linking.
func (l *loader) isolateQuarantined() {
	a := &l.core.quarantined
	if len(a.records) > 0 {
		l.isolateJobs()
		l.isolateRuns()
	}
	for _, rec := range l.groups {
		q := a.records[Owner{api.QuarantineGroup, rec.Id}]
		for _, m := range rec.Members {
			if q == nil {
				q = a.jobs[m.Job].quarantine()
			}
		}
		if q != nil && !rec.State.Terminal() {
			a.groups[rec.Id] = &quarantinedGroup{rec, q}
		} else {
			l.core.deployGroups.load(rec)
		}
	}
	for _, rec := range l.deferred {
		if t := a.tasks[rec.Task]; t != nil {
			t.deferred = rec
		} else {
			a.released = append(a.released, rec)
		}
	}
}

// isolateJobs moves quarantined jobs and their records, except runs and tasks, to the quarantine set.
func (l *loader) isolateJobs() {
	c, a := l.core, &l.core.quarantined
	retain := func(job, key string, m Record) {
		if q := a.jobs[job].quarantine(); q != nil {
			a.others[q] = append(a.others[q], Write{key, m})
		}
	}
	for _, key := range sortedKeys(c.jobByKey) {
		j := c.jobByKey[key]
		q := a.records[j.owner()]
		if q == nil {
			continue
		}
		delete(c.jobByKey, key)
		a.jobs[key] = &quarantinedJob{rec: j.rec, cause: q}
		retain(key, record.JobKey(key), j.rec)
		for _, d := range l.deploys[key] {
			retain(key, record.KeyOf(d), d)
		}
		if r := l.rollouts[key]; r != nil {
			retain(key, record.RolloutKey(key), r)
		}
	}
	for _, rec := range l.upstreams {
		retain(rec.Job, record.UpstreamsKey(rec.Job), rec)
		if j := a.jobs[rec.Job]; j != nil {
			j.service = (&upstreams{entry: entryOf(rec)}).service().Service
		}
	}
	for _, rec := range l.instances {
		retain(rec.Job, record.InstanceKey(rec.Job, rec.Number), rec)
	}
	for _, rec := range l.estimates {
		retain(rec.Job, record.EstimateKey(rec.Job, rec.Runs), rec)
	}
	for _, rec := range l.accepted {
		retain(rec.Job, record.AcceptedKey(rec.Job, rec.Sequence), rec)
	}
	for _, rec := range l.coverages {
		retain(rec.Job, record.CoverageKey(rec.Job), rec)
	}
}

// isolateRuns moves the runs and tasks of quarantined jobs to the quarantine set. It includes the child runs that
// unfinished runs of a quarantined workflow have in other jobs, which retention would otherwise drop while the workflow
// needs them.
func (l *loader) isolateRuns() {
	a := &l.core.quarantined
	unfinished := map[string]*record.Quarantine{} // by the key of the run
	for _, r := range l.runList {
		if q := a.jobs[r.Job].quarantine(); q != nil && !r.State.Terminal() {
			unfinished[record.KeyOf(r)] = q
		}
	}
	causes := map[string]*record.Quarantine{} // likewise
	l.runList = slices.DeleteFunc(l.runList, func(r *record.Run) bool {
		q := a.jobs[r.Job].quarantine()
		if q == nil && r.Parent != nil {
			if q = unfinished[record.RunKey(r.Parent.Job, r.Parent.Run)]; q != nil {
				a.borrowed[r.Job] = q
				l.borrowed = append(l.borrowed, r)
			}
		}
		if q != nil {
			causes[record.KeyOf(r)] = q
			a.others[q] = append(a.others[q], Write{record.KeyOf(r), r})
		}
		return q != nil
	})
	l.taskList = slices.DeleteFunc(l.taskList, func(t *record.Task) bool {
		q := a.jobs[t.Job].quarantine()
		if q == nil && a.borrowed[t.Job] != nil {
			q = causes[record.RunKey(t.Job, t.Run)]
		}
		if q != nil {
			a.tasks[t.Id] = &quarantinedTask{rec: t, cause: q}
		}
		return q != nil
	})
}

// reserveQuarantined pins the jobs and deploys that quarantined records refer to, and reserves their share of the
// team's quota, since they need both after their release.
func (l *loader) reserveQuarantined() {
	c := l.core
	pin := func(job string, number uint32) {
		if j := c.jobByKey[job]; j != nil {
			j.live++
			if d := j.deploy(number); d != nil {
				d.class.tasks++
			}
		}
	}
	for _, r := range l.borrowed {
		pin(r.Job, r.Deploy)
	}
	for _, t := range c.quarantined.tasks {
		pin(t.rec.Job, t.rec.Deploy)
		if t.mayBeRunning() {
			b := c.budgetOf(newJob(&record.Job{Key: t.rec.Job}))
			b.Reserved = b.Reserved.Plus(placement.Charge{Amounts: placement.AmountsOf(t.rec.Requests())})
		}
	}
}
