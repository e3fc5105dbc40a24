package core

import (
	"cmp"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// After a load balancer has lost instances, further losses are ignored for a backoff period, in ms. It doubles from
// lossWaitMin to lossWaitMax while every list lacks instances, since a load balancer may confirm instances and never
// list them.
const (
	lossWaitMin = 15_000
	lossWaitMax = 3_600_000
)

// ListingUpstreams reports that the load balancer's instance list is being fetched. Changes confirmed between this
// input and UpstreamsListed may be missing from the list.
type ListingUpstreams struct{}

// UpstreamsListed has the instances that the load balancer has for each service, as of some time after
// ListingUpstreams. Other schedulers may have added some of them.
type UpstreamsListed map[string][]ListedUpstream

// ListedUpstream is an instance as the load balancer lists it.
type ListedUpstream struct {
	Address, Group string
	Task           string // the ID that its scheduler has sent with it
}

func (ListingUpstreams) isInput() {}
func (UpstreamsListed) isInput()  {}

// DefaultUpstreamGroup is the group of instances whose job sets none.
const DefaultUpstreamGroup = "default"

// upstreamKey is how a load balancer identifies an instance of a service.
type upstreamKey struct{ address, group string }

func keyOfUpstream(u *record.Upstream) upstreamKey {
	return upstreamKey{u.Address, cmp.Or(u.Group, DefaultUpstreamGroup)}
}

// handleList compares the load balancer's listed instances with the confirmed ones.
func (b *balancers) handleList(list UpstreamsListed) {
	services := b.jobsByService()
	for _, service := range slices.Sorted(maps.Keys(services)) {
		var jobs []*job
		for _, key := range services[service] {
			if j := b.jobByKey[key]; j.upstreams != nil {
				jobs = append(jobs, j)
			}
		}
		if slices.ContainsFunc(jobs, b.changedSinceList) {
			continue
		}
		if len(jobs) > 0 {
			b.findOutdated(jobs, list[service])
		}
		b.compare(jobs, list[service])
	}
}

// findOutdated has a job of a service remove the instances that this cluster added after a restored backup. Their
// tasks' IDs tell them from the instances of other schedulers.
func (b *balancers) findOutdated(jobs []*job, listed []ListedUpstream) {
	known := map[upstreamKey]bool{}
	for _, j := range jobs {
		for _, u := range j.upstreams.rec.All {
			known[keyOfUpstream(u)] = true
		}
		if rec := j.upstreams.rec; rec.Restored && len(rec.All) == 0 { // it was kept only for this list
			b.edit(j).Restored = false
			b.touch(j)
		}
	}
	j := jobs[0]
	for _, l := range listed {
		t := b.taskByID[l.Task]
		isOfOtherJob := t != nil && t.live() && t.job != j
		if known[upstreamKey{l.Address, l.Group}] || isOfOtherJob || !b.isOfEarlierIncarnation(l.Task) {
			continue
		}
		u := &record.Upstream{Address: l.Address, Task: l.Task, Unsure: true}
		if l.Group != DefaultUpstreamGroup {
			u.Group = l.Group
		}
		rec := b.edit(j)
		rec.All = append(rec.All, u)
		b.touch(j)
	}
}

// isOfEarlierIncarnation reports whether an earlier incarnation of this cluster has assigned an ID. A test cluster
// begins with its restore.
func (s *state) isOfEarlierIncarnation(id string) bool {
	for _, r := range slices.Backward(s.cluster.Restores) {
		if r.At == s.cluster.CreatedAt {
			return false
		}
		if r.Incarnation == IncarnationOf(id) {
			return true
		}
	}
	return false
}

func (b *balancers) changedSinceList(j *job) bool {
	return j.upstreams.rec.Change != nil || j.upstreams.listAtResponse == b.lists
}

// compare finds the instances of a service that the load balancer has lost, and detects whether other schedulers also
// use the service.
func (b *balancers) compare(jobs []*job, listed []ListedUpstream) {
	foreign := map[upstreamKey]bool{}
	for _, u := range listed {
		foreign[upstreamKey{u.Address, u.Group}] = true
	}
	for _, j := range jobs {
		var lost []*record.Upstream
		for _, u := range j.upstreams.rec.All {
			if !foreign[keyOfUpstream(u)] && !u.Unsure {
				lost = append(lost, u)
			}
		}
		b.resendLost(j, lost)
	}
	for _, j := range jobs {
		for _, u := range j.upstreams.rec.All {
			delete(foreign, keyOfUpstream(u))
		}
	}
	for _, j := range jobs {
		j.upstreams.foreign = len(foreign) > 0
	}
}

// resendLost marks lost instances as unconfirmed, so that they are resent to the load balancer.
func (b *balancers) resendLost(j *job, lost []*record.Upstream) {
	u := j.upstreams
	switch {
	case len(lost) == 0:
		u.losses, u.ignoreUntil = 0, 0
		return
	case b.now < u.ignoreUntil:
		return
	}
	u.ignoreUntil = b.now + min(int64(lossWaitMin)<<min(u.losses, 10), lossWaitMax)
	u.losses++
	b.emit(&record.Event{Type: "job.balancer_lost", Job: j.rec.Key, Deploy: j.rec.Deploy,
		Message: formatAddresses(lost),
		Reason:  "the load balancer no longer lists them: Perigee adds them again", Actor: byPerigee})
	missing := map[upstreamKey]bool{}
	for _, l := range lost {
		missing[keyOfUpstream(l)] = true
	}
	for _, known := range b.edit(j).All {
		known.Unsure = known.Unsure || missing[keyOfUpstream(known)]
	}
	b.touch(j)
}
