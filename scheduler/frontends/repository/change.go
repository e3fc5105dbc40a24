package repository

import (
	"bytes"
	"slices"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// change has the jobs of one file that a commit deploys, in order.
type change struct {
	jobs []config.Job
	recs []*record.RepositoryJob // records of these jobs after their deploy
	// repeated has the earlier records of the jobs whose definition is unchanged, by name.
	repeated map[string]*record.RepositoryJob
	fresh    []string // jobs with a definition that no earlier check has read
	// elsewhere reports whether the commit defines a job in another file.
	elsewhere func(job string) bool
}

func (c *change) add(job config.Job, rec *record.RepositoryJob) {
	c.jobs = append(c.jobs, job)
	c.recs = append(c.recs, rec)
}

// hasNewDefinition reports whether the change is more than a retry.
func (c *change) hasNewDefinition() bool {
	return slices.ContainsFunc(c.recs, func(rec *record.RepositoryJob) bool { return c.repeated[rec.Job] == nil })
}

// storedJob returns the record of a job, or nil.
func storedJob(repo *record.Repository, job string) *record.RepositoryJob {
	if i, ok := repo.FindJob(job); ok {
		return repo.Jobs[i]
	}
	return nil
}

// selectJobs returns those of a file's jobs that have to be deployed. The others keep their last attempt.
func selectJobs(v *engine.View, repo *record.Repository, file change) change {
	ch := change{repeated: map[string]*record.RepositoryJob{}}
	var changedGroups []string // for each changed job, its last group or ""
	for _, rec := range file.recs {
		if old := storedJob(repo, rec.Job); !bytes.Equal(old.GetDigest(), rec.Digest) {
			changedGroups = append(changedGroups, old.GetGroup())
		}
	}
	for i, rec := range file.recs {
		old := storedJob(repo, rec.Job)
		if !bytes.Equal(old.GetDigest(), rec.Digest) {
			if _, isKnown := repo.Pending[pendingKey(rec)]; !isKnown {
				ch.fresh = append(ch.fresh, rec.Job)
			}
			ch.add(file.jobs[i], rec)
			continue
		}
		// A waiting commit is checked repeatedly, and must not retry its own failures each time.
		when := lastAttempt(v, repo.Name, old).retryFacts(v, old).decide()
		isRetried := when == withAnyCommit || when == withItsFile && len(changedGroups) > 0
		isCarried := when == withItsGroup && slices.Contains(changedGroups, old.Group)
		if isCarried || isRetried && old.Commit != rec.Commit {
			ch.repeated[rec.Job] = old
			ch.add(file.jobs[i], rec)
		} else {
			keepAttempt(rec, old)
		}
	}
	return ch
}

func keepAttempt(rec, old *record.RepositoryJob) {
	rec.Commit, rec.Deploy, rec.Group, rec.Specs = old.Commit, old.Deploy, old.Group, old.Specs
	rec.Overtaken, rec.HeldBack = old.Overtaken, old.HeldBack
	rec.Outcome, rec.Removed = old.Outcome, old.Removed
}
