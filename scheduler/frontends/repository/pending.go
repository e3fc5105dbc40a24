package repository

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/intent"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A definition may be deployed long after it was first read, so it is a delayed write (package core/intent).
// Repository.pending has the revision that it is based on, whichever commits follow.

func pendingKey(j *record.RepositoryJob) uint64 { return binary.BigEndian.Uint64(j.Digest) }

func intentOf(v *engine.View, job string) *record.Intent { return intent.Of(job, v.Job(job), v.Groups) }

// baseRevision returns the revision for a definition that is read now.
func baseRevision(v *engine.View, job string, isRepeated bool) uint64 {
	switch rec := v.Job(job); {
	case rec.GetRemoving():
		return 0
	case isRepeated: // a scale is newer than a definition that was deployed before it
		return intentOf(v, job).Submitted
	case rec == nil:
		current := intentOf(v, job)
		return max(current.Submitted, current.Cancelled)
	default:
		return rec.IntentRevision()
	}
}

// savePending durably records the revisions of changes, before any of them is deployed.
func (f *follower) savePending(ctx context.Context, v *engine.View, repo *record.Repository, changes []change) error {
	pending := map[uint64]uint64{}
	for _, ch := range changes {
		for _, rec := range ch.recs {
			revision, ok := repo.Pending[pendingKey(rec)]
			if !ok {
				revision = baseRevision(v, rec.Job, ch.repeated[rec.Job] != nil)
			}
			pending[pendingKey(rec)] = revision
		}
	}
	if maps.Equal(pending, repo.Pending) {
		return nil
	}
	old := repo.Pending
	repo.Pending = pending
	err := f.save(ctx, repo)
	if err != nil {
		repo.Pending = old
	}
	return err
}

// basedOn returns the revision to send with a pending definition. The repository does not overtake itself, which it
// would after a check that could not record its deploys.
func (f *follower) basedOn(v *engine.View, repo *record.Repository, rec *record.RepositoryJob) uint64 {
	revision := repo.Pending[pendingKey(rec)]
	if current := intentOf(v, rec.Job); current.Actor == Actor(f.Name) {
		return max(revision, current.Submitted)
	}
	return revision
}

// isOvertaken reports whether a person has changed a job since its pending definition was first read.
func (f *follower) isOvertaken(v *engine.View, repo *record.Repository, rec *record.RepositoryJob) bool {
	job, revision := v.Job(rec.Job), repo.Pending[pendingKey(rec)]
	if job.GetRemoving() && revision == 0 { // the removal came first
		return false
	}
	current, latest := intentOf(v, rec.Job), v.Deploy(rec.Job, job.GetLastDeploy())
	wasEnded := current.Submitted > revision && latest.WasEndedByPerson() && hasSpec(rec, latest)
	wasCancelled := current.Cancelled > revision && slices.Contains(rec.Specs, specID(current.CancelledDigest))
	return wasEnded || wasCancelled || intent.Check(current, f.basedOn(v, repo, rec)).SupersededBy != ""
}

// dropOvertaken records the jobs of a change that are no longer to be deployed, and returns the rest. A file is
// deployed as a whole, so one such job holds back the others, unless the file has been changed again since.
func (f *follower) dropOvertaken(repo *record.Repository, ch change) change {
	v := f.Engine.View()
	hasConflict, isChangedSince := false, len(ch.fresh) > 0
	for _, rec := range ch.recs {
		rec.Overtaken = f.isOvertaken(v, repo, rec)
		if rec.Overtaken && !hasSpec(rec, specDeploy(v, v.Job(rec.Job))) {
			hasConflict = true
			isChangedSince = isChangedSince && !slices.Contains(ch.fresh, rec.Job)
		}
	}
	rest := change{repeated: ch.repeated, elsewhere: ch.elsewhere}
	for i, rec := range ch.recs {
		rec.HeldBack = !rec.Overtaken && hasConflict && !isChangedSince
		if rec.Overtaken || rec.HeldBack {
			settle(repo, rec)
		} else {
			rest.add(ch.jobs[i], rec)
		}
	}
	return rest
}

// settle records a definition that is no longer pending.
func settle(repo *record.Repository, rec *record.RepositoryJob) {
	if i, ok := repo.FindJob(rec.Job); ok {
		repo.Jobs[i] = rec
	} else {
		repo.Jobs = slices.Insert(repo.Jobs, i, rec)
	}
	delete(repo.Pending, pendingKey(rec))
	repo.Settings = "" // the jobs no longer match repo.Commit, even if the ref returns to it
}
