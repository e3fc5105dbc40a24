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
type ListedUpstream struct{ Address, Group string }

func (ListingUpstreams) isInput() {}
func (UpstreamsListed) isInput()  {}

// DefaultUpstreamGroup is the group of instances whose job sets none.
const DefaultUpstreamGroup = "default"

func toListed(u *record.Upstream) ListedUpstream {
	return ListedUpstream{u.Address, cmp.Or(u.Group, DefaultUpstreamGroup)}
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
		if len(jobs) == 1 {
			b.replaceWithNone(jobs[0], list[service])
		}
		b.compare(jobs, list[service])
	}
}

// replaceWithNone removes the listed instances of a restored job that wants none. A request cannot replace a service's
// instances with an empty list, so it has to name those that were added after the backup.
func (b *balancers) replaceWithNone(j *job, listed []ListedUpstream) {
	if !j.upstreams.rec.Replace || len(j.upstreams.rec.All) > 0 || j.rec.Instances > 0 && !j.rec.Paused {
		return
	}
	rec := b.edit(j)
	rec.Replace = false
	for _, l := range listed {
		u := &record.Upstream{Address: l.Address, Unsure: true}
		if l.Group != DefaultUpstreamGroup {
			u.Group = l.Group
		}
		rec.All = append(rec.All, u)
	}
	slices.SortStableFunc(rec.All, func(x, y *record.Upstream) int { return cmp.Compare(x.Address, y.Address) })
	b.touch(j)
}

func (b *balancers) changedSinceList(j *job) bool {
	return j.upstreams.rec.Change != nil || j.upstreams.listAtResponse == b.lists
}

// compare finds the instances of a service that the load balancer has lost, and detects whether other schedulers also
// use the service.
func (b *balancers) compare(jobs []*job, listed []ListedUpstream) {
	foreign := map[ListedUpstream]bool{}
	for _, u := range listed {
		foreign[u] = true
	}
	for _, j := range jobs {
		var lost []*record.Upstream
		for _, u := range j.upstreams.rec.All {
			if !foreign[toListed(u)] && !u.Unsure {
				lost = append(lost, u)
			}
		}
		b.resendLost(j, lost)
	}
	for _, j := range jobs {
		for _, u := range j.upstreams.rec.All {
			delete(foreign, toListed(u))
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
	missing := map[ListedUpstream]bool{}
	for _, l := range lost {
		missing[toListed(l)] = true
	}
	for _, known := range b.edit(j).All {
		known.Unsure = known.Unsure || missing[toListed(known)]
	}
	b.touch(j)
}
