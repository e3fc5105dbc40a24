package core

import (
	"iter"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Preloader does most of the work of Load ahead of time, so that a standby takes over in about the same time however
// many tasks run. It links the steady instances of services, which are most of a large state, and rarely change.
//
// The caller must drop a service when its job, a deploy, a task or its quarantine changes, and may then add it again.
type Preloader struct {
	core *Core
	rest map[string][]*record.Task // by service: the tasks that are left to Load
}

// NewPreloader returns a Preloader without services.
func NewPreloader(cfg Config) *Preloader {
	return &Preloader{core: newCore(cfg), rest: map[string][]*record.Task{}}
}

// Has reports whether a job is preloaded.
func (p *Preloader) Has(job string) bool {
	_, ok := p.rest[job]
	return ok
}

// Add preloads a job that is not quarantined, with all of its deploys and tasks. It leaves jobs without instances to
// Load, and also those with invalid records, which Load reports.
func (p *Preloader) Add(rec *record.Job, deploys []*record.Deploy, tasks iter.Seq[*record.Task]) {
	c, j := p.core, newJob(rec)
	if rec.Instances == 0 || c.linkDeploys(j, deploys) != nil {
		return
	}
	live := make([]int, int(rec.Instances)+len(rec.Vacant)) // by instance
	isInstance := func(t *record.Task) bool { return t.Run == "" && int(t.Instance) < len(live) && !t.State.Terminal() }
	for t := range tasks {
		if isInstance(t) {
			live[t.Instance]++
		}
	}
	var rest []*record.Task
	for rec := range tasks {
		d := j.deploy(rec.Deploy)
		if d == nil || !isInstance(rec) || live[rec.Instance] > 1 || !rec.Ready || rec.StopAt != 0 {
			rest = append(rest, rec)
			continue
		}
		c.attachTask(&task{entry: entryOf(rec), job: j, class: d.class})
	}
	c.jobByKey[rec.Key], p.rest[rec.Key] = j, rest
}

// Drop undoes Add.
func (p *Preloader) Drop(job string) {
	if !p.Has(job) {
		return
	}
	c := p.core
	for _, s := range c.jobByKey[job].slots {
		for _, t := range s.live {
			c.placer.Unload(t)
			c.running--
			delete(c.taskByID, t.rec.Id)
		}
	}
	delete(c.jobByKey, job)
	delete(p.rest, job)
}

// covers reports whether a record was passed to Add.
func (p *Preloader) covers(m Record) bool {
	switch m := m.(type) {
	case *record.Job:
		return p.Has(m.Key)
	case *record.Deploy:
		return p.Has(m.Job)
	case *record.Task:
		return p.Has(m.Job)
	}
	return false
}
