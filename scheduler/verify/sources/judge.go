package sources

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// result is the latest check of a source with one login. The zero value stands for none.
type result struct {
	probe.Result
	at          time.Time
	wasReadable bool // in this check or an earlier one
}

// judge returns the record of a source after a result. old may be nil, and is returned if the result is not news.
func judge(s source, old *record.SourceCheck, r result) *record.SourceCheck {
	if old == nil && s.isImage() { // it was read when it was pinned
		old = &record.SourceCheck{Id: s.id(), CheckedAt: s.deployedAt, WasReadable: true}
	}
	// Another job has lost it, and it may have been uploaded again for this deploy.
	isEarlierLoss := old == nil && r.at.UnixMilli() < s.deployedAt && r.Outcome.IsLoss(r.wasReadable)
	if r.at.IsZero() || r.at.UnixMilli() < old.GetCheckedAt() || isEarlierLoss {
		return old
	}
	next := &record.SourceCheck{Id: s.id(), CheckedAt: r.at.UnixMilli()}
	next.WasReadable = old.GetWasReadable() || r.wasReadable
	switch {
	case r.Outcome.IsLoss(next.WasReadable):
		next.Loss = string(r.Outcome)
		next.Problem = fmt.Sprintf("%s %s", s, r.Detail)
		next.LostAt = cmp.Or(old.GetLostAt(), next.CheckedAt)
	case !r.Outcome.IsDefinite() && probe.Outcome(old.GetLoss()) != probe.NotGranted: // an outage brings nothing back
		next.Loss, next.Problem, next.LostAt = old.GetLoss(), old.GetProblem(), old.GetLostAt()
	}
	if proto.Equal(old, next) {
		return old
	}
	return next
}

// readableStores returns record.Job.ReadableStores after the checks of a job's current sources. A server stays in the
// list when the job leaves it, since a rollback may return. It is dropped once it proves to serve agents what it
// refuses schedulers.
func readableStores(job *record.Job, targets []target, checks []*record.SourceCheck) []uint64 {
	hasRead, hasUnread, hasAgentsOnly := map[uint64]bool{}, map[uint64]bool{}, map[uint64]bool{}
	for _, t := range targets {
		check, store := recorded(checks, t.id()), resolve.RecordID(t.store)
		switch {
		case t.isImage():
		case check.GetWasReadable():
			hasRead[store] = true
		default:
			hasUnread[store] = true
			hasAgentsOnly[store] = hasAgentsOnly[store] || check != nil && t.deploy == job.Stable
		}
	}
	stores := slices.DeleteFunc(slices.Clone(job.ReadableStores),
		func(store uint64) bool { return hasRead[store] && hasAgentsOnly[store] })
	for _, store := range slices.Sorted(maps.Keys(hasRead)) {
		if !hasUnread[store] && !slices.Contains(stores, store) {
			stores = append(stores, store)
		}
	}
	return stores[max(0, len(stores)-maxSources):]
}
