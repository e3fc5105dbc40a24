// Package directory lists the services of the cluster with their endpoints, and follows their changes. The engine
// determines which instances are ready.
package directory

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Directory lists services with their running instances. It re-examines only jobs that have changed.
type Directory struct {
	view  func() *engine.View
	specs *Specs

	mu    sync.Mutex
	index uint64     // of the view that jobs was built from
	jobs  []entry    // all jobs, by name
	all   []*Listing // the services in jobs
}

// entry caches the listing of a job. It is valid as long as the view has the same memo of the job.
type entry struct {
	job      string
	memo     *atomic.Value
	*Listing                         // nil if the job is not a service
	tasks    map[uint32]*record.Task // see currentTasks
}

// New returns a directory of the newest view.
func New(view func() *engine.View, specs *Specs) *Directory {
	return &Directory{view: view, specs: specs}
}

// Service returns a service, or nil if there is none with that name. Callers must not modify it.
func (d *Directory) Service(job string) *discovery.Service {
	if l := d.Listing(job); l != nil {
		return l.Service
	}
	return nil
}

// Listing is like Service. It returns the same pointer for as long as nothing in the listing changes.
func (d *Directory) Listing(job string) *Listing {
	v := d.view()
	r := v.Job(job)
	if r == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	i, found := d.find(job)
	if !found {
		d.refresh(v)
		i, found = d.find(job)
	}
	if !found {
		return nil // removed in the meantime
	}
	d.jobs[i] = d.updateEntry(v, r, d.jobs[i])
	return d.jobs[i].Listing
}

// find returns the index of a job in jobs. The caller holds mu.
func (d *Directory) find(job string) (int, bool) {
	return slices.BinarySearchFunc(d.jobs, job, func(l entry, job string) int { return strings.Compare(l.job, job) })
}

// HasPrefix reports whether there are jobs with the given prefix: team/ or team/stage/.
func (d *Directory) HasPrefix(prefix string) (found bool) {
	d.view().Jobs(prefix, func(r *record.Job) bool {
		found = strings.HasPrefix(r.Key, prefix)
		return false
	})
	return found
}

// Services returns all services of a view, or of a later one, by name. Callers must not modify them.
func (d *Directory) Services(v *engine.View) []*Listing {
	d.mu.Lock()
	defer d.mu.Unlock()
	if v.Index > d.index {
		d.refresh(v)
	}
	return d.all
}

// refresh updates the directory from a view. It merges two sorted lists, the view's jobs and the known
// ones, because a busy cluster triggers this for every change. The caller holds mu.
func (d *Directory) refresh(v *engine.View) {
	prev, jobs, all := d.jobs, make([]entry, 0, len(d.jobs)+1), make([]*Listing, 0, len(d.all)+1)
	v.Jobs("", func(r *record.Job) bool {
		for len(prev) > 0 && prev[0].job < r.Key {
			prev = prev[1:]
		}
		last := entry{job: r.Key}
		if len(prev) > 0 && prev[0].job == r.Key {
			last = prev[0]
		}
		cur := d.updateEntry(v, r, last)
		jobs = append(jobs, cur)
		if cur.Listing != nil {
			all = append(all, cur.Listing)
		}
		return true
	})
	d.index, d.jobs, d.all = v.Index, jobs, all
}

// Follow returns a function that reports the changes of selected services since its last call, or nil if
// there are none. The first call returns all of them.
func (d *Directory) Follow(
	selection discovery.Selection, sees func(job string) bool,
) func(*engine.View) *discovery.Change {
	started, prev := false, []*Listing(nil)
	return func(v *engine.View) *discovery.Change {
		cur := d.Services(v)
		c := &discovery.Change{Index: v.Index, Whole: !started}
		diffListings(prev, cur, func(before, after *Listing) {
			before, after = before.Select(selection), after.Select(selection)
			switch {
			case after != nil && sees(after.Service.Job):
				c.Services = append(c.Services, *after.Service)
			case before != nil && sees(before.Service.Job):
				c.Gone = append(c.Gone, before.Service.Job)
			}
		})
		prev, started = cur, true
		if !c.Whole && len(c.Services)+len(c.Gone) == 0 {
			return nil
		}
		return c
	}
}

// diffListings calls fn for each service that differs between the two lists; one argument is nil if that list lacks it.
func diffListings(before, after []*Listing, fn func(before, after *Listing)) {
	for len(before) > 0 && len(after) > 0 {
		if before[0] == after[0] {
			before, after = before[1:], after[1:]
			continue
		}
		switch order := strings.Compare(before[0].Service.Job, after[0].Service.Job); {
		case order < 0:
			fn(before[0], nil)
			before = before[1:]
		case order > 0:
			fn(nil, after[0])
			after = after[1:]
		default:
			fn(before[0], after[0])
			before, after = before[1:], after[1:]
		}
	}
	for _, l := range before {
		fn(l, nil)
	}
	for _, l := range after {
		fn(nil, l)
	}
}

// updateEntry returns the listing of a job, rebuilt if the job has changed since last.
func (d *Directory) updateEntry(v *engine.View, r *record.Job, last entry) entry {
	memo := v.Memo(r.Key)
	if memo != nil && memo == last.memo {
		return last
	}
	cur := d.buildListing(v, r)
	if cur != nil && last.Listing != nil && cur.Digest == last.Digest {
		cur = last.Listing
	}
	return entry{job: r.Key, memo: memo, Listing: cur}
}
