// Package intent decides whether a delayed write may still change a job. A write is delayed if it happens later than
// it was asked for: after a confirmation, in its turn in a group, or once a commit has stopped waiting.
//
// Each job records the newest thing that somebody has submitted for it, with a revision. A delayed write carries the
// revision that it was based on. What Perigee does by itself, and what leaves the spec alone, is no submission.
package intent

import (
	"iter"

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
	newest := &record.Intent{}
	for g := range groups {
		m := g.Member(key)
		isMissingByDesign := m.GetCreated() && m.SupersededBy == "" && (m.Deploy == 0 || m.Removed)
		if !isMissingByDesign || m.BasedOn < newest.Revision {
			continue
		}
		newest = &record.Intent{Revision: m.BasedOn, Kind: Group, By: g.Author, Actor: g.Actor, At: g.CreatedAt}
		if !g.State.Terminal() {
			newest.Submitted = m.BasedOn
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

// Scale returns the intent after a permanent scale.
func Scale(old *record.Intent) *record.Intent {
	return &record.Intent{Revision: old.Revision + 1, Submitted: old.Submitted, Kind: old.Kind, By: old.By,
		Actor: old.Actor, At: old.At}
}

// Verdict is what becomes of a delayed write. The zero Verdict lets it happen.
type Verdict struct {
	// SupersededBy names the later submission for which the write is skipped, such as "a deploy by ann".
	SupersededBy string
	// KeepsInstances means that the spec is deployed without its number of instances, since a scale came later.
	KeepsInstances bool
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
	return Verdict{KeepsInstances: current.Submitted != 0 && current.Revision > basedOn}
}
