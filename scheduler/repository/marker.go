package repository

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A check that ends the process cannot say so. Therefore the record has a marker, Checking, from before a commit is
// read until its result is saved. A leader that stops in an orderly way removes the marker first.

// abandonTimeout bounds the time to remove the marker of a check that was stopped.
const abandonTimeout = 5 * time.Second

// mark durably records that a commit is about to be read. A commit that this leader has survived needs no marker, so
// the retries of a failing or waiting commit write nothing.
func (f *follower) mark(ctx context.Context, now *record.Repository, commit *record.Commit) error {
	if commit.Id == f.survived {
		return nil
	}
	now.Checking = commit.Id
	if err := f.save(ctx, now); err != nil {
		now.Checking = ""
		return fmt.Errorf("the check cannot be recorded in the journal: %w", err)
	}
	return nil
}

// abandon removes the marker of a check that was stopped, and saves its progress. That fails if the leadership is over.
func (f *follower) abandon(ctx context.Context, now *record.Repository) {
	if now.Checking == "" || f.stored().Checking != now.Checking {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	f.forgetUnrecorded(now)
	if err := f.save(ctx, now); err != nil {
		f.Log.Warn("the end of a check cannot be recorded", "repository", f.Name, "error", err)
	}
}

// forgetUnrecorded removes the marker of an interrupted check. That check may have deployed jobs without recording it,
// so they count as changed by whatever commit comes next, even if it is the one before.
func (f *follower) forgetUnrecorded(now *record.Repository) {
	v, suffix := f.Engine.View(), fmt.Sprintf("(%.8s)", now.Checking) // as in described
	for _, j := range now.Jobs {
		job := v.Job(j.Job)
		if job != nil && j.Commit != now.Checking && strings.HasSuffix(v.Deploy(j.Job, job.Deploy).GetMessage(), suffix) {
			j.Digest, now.Settings = nil, ""
		}
	}
	now.Checking = ""
}
