package sources

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Outcome is a store's response to a check. Records contain its values.
type Outcome string

const (
	unknown    Outcome = "" // no response, or one that says nothing about the source
	readable   Outcome = "readable"
	gone       Outcome = "gone"
	denied     Outcome = "denied"
	expired    Outcome = "expired"     // denied after the expiry in its URL
	notGranted Outcome = "not_granted" // the team may no longer use its bucket
)

// result is the latest check of a source with one login. The zero value stands for none.
type result struct {
	outcome     Outcome
	detail      string        // continues a sentence that begins with the source
	retryAfter  time.Duration // not 0 if the store has asked for fewer requests
	at          time.Time
	wasReadable bool // in this check or an earlier one
}

// judge returns the record of a source after a result. old may be nil, and is returned if the result is not news.
func judge(s source, old *record.SourceCheck, r result) *record.SourceCheck {
	if old == nil && s.isImage() { // it was read when it was pinned
		old = &record.SourceCheck{Id: s.id(), CheckedAt: s.deployedAt, WasReadable: true}
	}
	// Another job has lost it, and it may have been uploaded again for this deploy.
	isEarlierLoss := old == nil && r.at.UnixMilli() < s.deployedAt && isLoss(r.outcome, r.wasReadable)
	if r.at.IsZero() || r.at.UnixMilli() < old.GetCheckedAt() || isEarlierLoss {
		return old
	}
	next := &record.SourceCheck{Id: s.id(), CheckedAt: r.at.UnixMilli()}
	next.WasReadable = old.GetWasReadable() || r.wasReadable
	switch {
	case isLoss(r.outcome, next.WasReadable):
		next.Loss = string(r.outcome)
		next.Problem = fmt.Sprintf("%s %s", s, r.detail)
		next.LostAt = cmp.Or(old.GetLostAt(), next.CheckedAt)
	case r.outcome == unknown && Outcome(old.GetLoss()) != notGranted: // an outage brings nothing back
		next.Loss, next.Problem, next.LostAt = old.GetLoss(), old.GetProblem(), old.GetLostAt()
	}
	if proto.Equal(old, next) {
		return old
	}
	return next
}

// isLoss reports whether an outcome is definite. A store that admits only agents denies or hides its files from the
// scheduler, so that alone proves nothing.
func isLoss(outcome Outcome, wasReadable bool) bool {
	switch outcome {
	case expired, notGranted:
		return true
	case gone, denied:
		return wasReadable
	default:
		return false
	}
}
