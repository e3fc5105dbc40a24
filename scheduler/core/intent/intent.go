// Package intent decides whether a delayed write may still change a job. A write is delayed if it happens later than
// it was asked for: after a confirmation, in its turn in a group, or once a commit has stopped waiting.
//
// Each job records the newest thing that somebody has submitted for it, with a revision. A delayed write carries the
// revision that it was based on. What Perigee does by itself, and what leaves the spec alone, is no submission.
package intent

import (
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// The kinds of submissions.
const (
	Deploy   = "deploy"
	Group    = "deploy group"
	Rollback = "rollback"
	Removal  = "removal"
)

// Of returns the intent of a job, which may be nil. Without a job, it is that of the last group that was to create it.
func Of(key string, job *record.Job, groups iter.Seq[*record.Group]) *record.Intent {
	if job.GetIntent() != nil {
		return job.Intent
	}
	if job != nil {
		return &record.Intent{Revision: job.IntentRevision(), Submitted: job.IntentRevision(), Kind: Deploy}
	}
	newest, newestGroup := &record.Intent{}, uint64(0)
	for g := range groups {
		m := g.Member(key)
		isMissingByDesign := m.GetCreated() && m.SupersededBy == "" && (m.Deploy == 0 || m.Removed)
		if !isMissingByDesign || m.BasedOn < newestGroup {
			continue
		}
		newestGroup = m.BasedOn
		newest = &record.Intent{Revision: m.BasedOn, Kind: Group, By: g.Author, Actor: g.Actor, At: g.CreatedAt}
		if !g.State.Terminal() {
			newest.Submitted = m.BasedOn
		}
		if g.EndedBy != "" {
			newest = Cancel(newest, m.Digest, g.EndedBy)
		}
	}
	return newest
}

// Submit returns the intent after a submission at a time, Unix ms. Revisions follow the clock, so that a job that is
// removed and created again repeats none.
func Submit(old *record.Intent, kind, by string, now int64) *record.Intent {
	revision := max(old.Revision+1, uint64(now))
	return &record.Intent{Revision: revision, Submitted: revision, Kind: kind, By: by, At: now}
}

// amend returns the next revision of an intent, which still has the same submission.
func amend(old *record.Intent) *record.Intent {
	next := proto.CloneOf(old)
	next.Revision++
	return next
}

// Scale returns the intent after a permanent scale.
func Scale(old *record.Intent) *record.Intent {
	next := amend(old)
	next.Scaled = next.Revision
	return next
}

// ScaleTemporarily returns the intent after a scale that expires.
func ScaleTemporarily(old *record.Intent) *record.Intent {
	next := amend(old)
	next.ScaledTemporarily = next.Revision
	return next
}

// Cancel returns the intent after a person has cancelled the deploy of a spec.
func Cancel(old *record.Intent, digest, by string) *record.Intent {
	if old.CancelledDigest == digest {
		return old
	}
	next := amend(old)
	next.Cancelled = next.Revision
	next.CancelledDigest = digest
	next.CancelledBy = by
	return next
}

// Verdict is what becomes of a delayed write. The zero Verdict lets it happen.
type Verdict struct {
	// SupersededBy names the later submission for which the write is skipped, such as "a deploy by ann".
	SupersededBy string
	// KeepsInstances means that the spec is deployed without its number of instances, since a scale came later.
	KeepsInstances bool
	// KeepsTemporaryScale means that the spec's number of instances waits for the end of a scale that came later.
	KeepsTemporaryScale bool
}

// Check judges a write that was based on a revision.
func Check(current *record.Intent, basedOn uint64) Verdict {
	switch {
	case current.Submitted > basedOn && current.By == "":
		return Verdict{SupersededBy: "a " + current.Kind}
	case current.Submitted > basedOn:
		return Verdict{SupersededBy: "a " + current.Kind + " by " + current.By}
	case current.Revision < basedOn && current.Submitted == 0:
		return Verdict{SupersededBy: "a " + Removal}
	case current.Revision < basedOn:
		return Verdict{SupersededBy: "a restore from a backup"}
	}
	return Verdict{KeepsInstances: current.Scaled > basedOn, KeepsTemporaryScale: current.ScaledTemporarily > basedOn}
}

// CheckSpec is Check for the deploy of a spec. A cancel stops only the spec that it has ended, since people cancel a
// deploy to let another one through.
func CheckSpec(current *record.Intent, basedOn uint64, digest string) Verdict {
	if current.Cancelled > basedOn && current.CancelledDigest == digest {
		return Verdict{SupersededBy: "a cancel by " + current.CancelledBy}
	}
	return Check(current, basedOn)
}
