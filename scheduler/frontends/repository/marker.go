package repository

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A check that crashes the process cannot report that. Therefore the record has a marker, Checking, from before a
// commit is read until its result is saved. A leader that shuts down cleanly removes the marker first.

// abandonTimeout bounds the time to remove the marker of a check that was stopped.
const abandonTimeout = 5 * time.Second

// errQuarantined ends the check of a quarantined repository. It does not count as a problem of the commit.
var errQuarantined = errors.New("the repository is quarantined")

// checkQuarantine decides whether a check continues with the commit tip, and returns errQuarantined if not. It
// quarantines the repository if the last leader died while it checked this same commit. That is indistinguishable from
// a machine failure at that time, so the quarantine applies to this commit only, and the next one lifts it.
func (f *follower) checkQuarantine(ctx context.Context, repo *record.Repository, tip string) error {
	owner := core.Owner{Kind: api.QuarantineRepository, Name: f.Name}
	if f.isQuarantined() && repo.Checking != tip {
		if repo.Suspect == "" || repo.Suspect == tip {
			return errQuarantined
		}
		if err := f.do(ctx, core.ReleaseQuarantine{Owner: owner}); err != nil {
			return err
		}
	}
	repo.Suspect = ""
	if repo.Checking == "" {
		return nil
	}
	crashed := repo.Checking == tip && !f.hasMarked(f.Name, repo.CheckingEpoch)
	if crashed {
		reason := fmt.Sprintf("the last leader ended abruptly while it checked commit %.8s", tip)
		about := record.Audience{Teams: f.owners(repo), Stages: f.Stages}.About()
		if err := f.do(ctx, core.Quarantine{Owner: owner, Reason: reason, About: about}); err != nil {
			return err
		}
		f.Log.Error("quarantined a repository", "repository", f.Name, "reason", reason)
		repo.Suspect = tip
	}
	f.invalidateUnrecorded(repo)
	if f.isQuarantined() {
		return errQuarantined
	}
	return nil
}

func (f *follower) isQuarantined() bool {
	return f.Engine.View().Quarantine(api.QuarantineRepository, f.Name) != nil
}

// hasMarked reports whether this process set a repository's marker in an epoch. It has then survived that check.
func (r *Runner) hasMarked(name string, epoch uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	marked, ok := r.marked[name]
	return ok && marked == epoch
}

// setMarker durably records that a commit is about to be read. A commit that this leader has survived needs no marker,
// so the retries of a failing or waiting commit write nothing.
func (f *follower) setMarker(ctx context.Context, repo *record.Repository, commit *record.Commit) error {
	if commit.Id == f.safeCommit {
		return nil
	}
	repo.Checking, repo.CheckingEpoch = commit.Id, f.Engine.View().Epoch
	f.mu.Lock()
	f.marked[f.Name] = repo.CheckingEpoch
	f.mu.Unlock()
	if err := f.save(ctx, repo); err != nil {
		return fmt.Errorf("the check cannot be recorded in the journal: %w", err)
	}
	return nil
}

// clearMarker removes this process's marker at the end of a check. Another leader's marker stays until checkQuarantine
// has seen it.
func (f *follower) clearMarker(repo *record.Repository, commit *record.Commit) {
	if commit != nil && repo.Checking == commit.Id && f.hasMarked(f.Name, repo.CheckingEpoch) {
		f.safeCommit, repo.Checking, repo.CheckingEpoch = commit.Id, "", 0
	}
}

// abandon removes the marker of a check that was stopped, and saves its progress. That fails if the leadership is over.
func (f *follower) abandon(ctx context.Context, repo *record.Repository) {
	if repo.Checking == "" || !f.hasMarked(f.Name, repo.CheckingEpoch) || f.Engine.View().Epoch != repo.CheckingEpoch {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	f.invalidateUnrecorded(repo)
	if err := f.save(ctx, repo); err != nil {
		f.Log.Warn("the end of a check cannot be recorded", "repository", f.Name, "error", err)
	}
}

// invalidateUnrecorded removes the marker of an interrupted check. That check may have changed jobs and pools without
// recording it, so they count as changed by whatever commit comes next, even if it is the previous one.
func (f *follower) invalidateUnrecorded(repo *record.Repository) {
	v, suffix := f.Engine.View(), fmt.Sprintf("(%.8s)", repo.Checking) // as in describeCommit
	for _, j := range repo.Jobs {
		job := v.Job(j.Job)
		if job != nil && j.Commit != repo.Checking &&
			strings.HasSuffix(v.Deploy(j.Job, job.RequestedDeploy(v.Rollout(j.Job))).GetMessage(), suffix) {
			j.Digest, repo.Settings = nil, ""
		}
	}
	for _, p := range repo.Pools {
		live := v.Pool(p.Name)
		if state, _ := poolSync(p, live); state == api.SyncModified && live.By == Actor(f.Name) {
			p.Slots, p.Stages, p.Commit, repo.Settings = live.Slots, live.Stages, repo.Checking, ""
		}
	}
	repo.Checking, repo.CheckingEpoch = "", 0
}
