package placement

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The runs of one deploy may differ in size, through auto_memory or resources of their own. Each size has a variant of
// the deploy's class for as long as it has live tasks.

// HasOwnSize reports whether a task may request other amounts than its spec.
func HasOwnSize(spec *api.Spec, t *record.Task) bool {
	return t.Sized || spec.AutoMemory != nil && t.Memory != 0
}

// RequestsOf returns the resources that a task of a spec requests, without its executor's.
func RequestsOf(spec *api.Spec, t *record.Task) Amounts {
	if t.Sized {
		return AmountsOf(t.Requests())
	}
	requests := NeedsOf(spec)
	if HasOwnSize(spec, t) {
		requests.Memory = int64(t.Memory) * 1000
	}
	return requests
}

// AcquireSize returns the variant of a deploy's class whose tasks request other amounts. Call ReleaseSize on the result
// once the task has ended.
func (cl *Class) AcquireSize(requests Amounts) *Class {
	if requests == cl.requests {
		return cl
	}
	other := cl.sizes[requests]
	if other == nil {
		other = new(*cl)
		other.requests, other.need = requests, cl.need.Minus(cl.requests).Plus(requests)
		other.queued, other.firstLane, other.blocked, other.startsLater, other.isListed = 0, nil, false, false, false
		// Agents measure an executor's sandbox as a whole, so the files of other runs would count against a disk limit.
		other.reuses = cl.reuses && requests.Disk == cl.requests.Disk
		if cl.sizes == nil {
			cl.sizes = map[Amounts]*Class{}
		}
		cl.sizes[requests] = other
	}
	other.holders++
	return other
}

// ReleaseSize forgets a variant once its last task has ended.
func (cl *Class) ReleaseSize() {
	if cl.holders == 0 {
		return // the deploy's own class
	}
	cl.holders--
	if cl.holders == 0 {
		delete(cl.sizes, cl.requests)
	}
}

// HasSizes reports whether some live tasks of the deploy have another size than its spec.
func (cl *Class) HasSizes() bool { return len(cl.sizes) > 0 }

// block marks a class whose queued tasks fit on none of the held offers.
func (cl *Class) block() {
	cl.blocked = true
	if !cl.isListed {
		cl.isListed, cl.blockedSizes = true, append(cl.blockedSizes, cl)
	}
}

// Unblock retries a deploy's queued tasks that fit nowhere after one of their siblings ended, which may bring the job
// under a limit.
func (cl *Class) Unblock() {
	for _, other := range cl.blockedSizes {
		other.blocked, other.isListed = false, false
	}
	clear(cl.blockedSizes)
	cl.blockedSizes = cl.blockedSizes[:0]
}
