package core

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// SaveRepository saves the deploy state of a Git repository. It comes from the scheduler itself, not from a user.
type SaveRepository struct {
	Repository *record.Repository
	// Event, if not nil, is emitted to notify the teams concerned.
	Event *record.Event
}

func (SaveRepository) cost() int { return 1 }

func (op SaveRepository) subject(*requests) subject {
	return subject{owner: Owner{api.QuarantineRepository, op.Repository.GetName()}}
}

func (op SaveRepository) apply(rq *requests) (Result, *Error) {
	rec := rq.repositories[RepositoryActor(op.Repository.Name)].withFacts(op.Repository)
	if size := proto.Size(rec); size > maxRepository {
		return Result{}, conflict("the state of the repository %s would have %d KiB, and may have %d KiB: "+
			"follow its directories separately", op.Repository.Name, size>>10, maxRepository>>10)
	}
	rq.putRepository(rec).unclaimed = nil
	if op.Event != nil {
		rq.emit(op.Event)
	}
	return Result{Changed: true}, nil
}

// A repository is checked only now and then. This file adds the facts to its record that could be gone by the next
// check, and makes the decisions about its deploys that a client cannot make without a race.

// repositoryState is the record of a Git repository.
type repositoryState struct {
	entry[*record.Repository]
	// unclaimed has its unsuccessful groups that have expired before a check could save their IDs.
	unclaimed []*record.Group
}

// RepositoryActor returns the name under which a repository makes changes.
func RepositoryActor(name string) string { return "repository " + name }

func (s *state) loadRepository(rec *record.Repository) {
	if s.repositories == nil {
		s.repositories = map[string]*repositoryState{}
	}
	s.repositories[RepositoryActor(rec.Name)] = &repositoryState{entry: entryOf(rec)}
}

// withFacts returns a copy of the record that a check has made, with what core has learned meanwhile. r may be nil.
func (r *repositoryState) withFacts(next *record.Repository) *record.Repository {
	if r == nil {
		return next
	}
	next = proto.CloneOf(next)
	for _, j := range next.Jobs {
		if i, ok := r.rec.FindJob(j.Job); ok && r.rec.Jobs[i].Group == j.Group && r.rec.Jobs[i].Commit == j.Commit {
			j.Outcome = r.rec.Jobs[i].Outcome
			j.Removed = r.rec.Jobs[i].Removed
		}
	}
	for _, g := range r.unclaimed {
		addOutcomes(next, g)
	}
	return next
}

// addOutcomes copies the outcome of a group to the jobs that refer to it, and reports whether there are any.
func addOutcomes(rec *record.Repository, g *record.Group) (isClaimed bool) {
	for _, m := range g.Members {
		if i, ok := rec.FindJob(m.Job); ok && rec.Jobs[i].Group == g.Id {
			rec.Jobs[i].Outcome = g.OutcomeFor(m.Job)
			isClaimed = true
		}
	}
	return isClaimed
}

// keepOutcome stores the outcome of an expiring group with its repository, if it has one.
func (s *state) keepOutcome(g *record.Group) {
	r := s.repositories[g.Actor]
	if r == nil || g.State == deploySucceeded {
		return
	}
	if next := proto.CloneOf(r.rec); addOutcomes(next, g) {
		s.updateRepository(next)
	} else {
		r.unclaimed = append(r.unclaimed, g)
	}
}

// noteRemoval tells a person's removal of a job apart from that by the rollback of a repository's group.
func (s *state) noteRemoval(job string) {
	for _, actor := range slices.Sorted(maps.Keys(s.repositories)) {
		r := s.repositories[actor]
		i, ok := r.rec.FindJob(job)
		if !ok {
			continue
		}
		g := s.deployGroups.byID[r.rec.Jobs[i].Group]
		isUnsuccessful := r.rec.Jobs[i].Outcome != nil || g != nil && g.rec.State != deploySucceeded
		if isUnsuccessful || r.rec.Jobs[i].HeldBack {
			next := proto.CloneOf(r.rec)
			next.Jobs[i].Removed = true
			s.updateRepository(next)
		}
	}
}

func (s *state) updateRepository(next *record.Repository) {
	if proto.Size(next) <= maxRepository { // a larger record would end the leadership
		s.putRepository(next)
	}
}

// putRepository replaces the record of a repository. It is large, so a step writes only its last version.
func (s *state) putRepository(next *record.Repository) *repositoryState {
	actor := RepositoryActor(next.Name)
	if s.repositories[actor] == nil {
		s.loadRepository(next)
	}
	r := s.repositories[actor]
	r.rec = next
	change(&s.ledger, &r.entry, func(rec *record.Repository) *record.Repository { return rec },
		func(rec *record.Repository) string { return record.RepositoryKey(rec.Name) })
	return r
}

// rejectInterruption returns a temporary error if a repository's deploy of a job would stop a running update.before.
func (s *state) rejectInterruption(actor, job string) *Error {
	r := s.jobByKey[job].beforeRollout()
	if r == nil || s.repositories[actor] == nil || s.interruptionNote(r) == "" {
		return nil
	}
	err := ErrorOf(admit.Busy(job, r.admissionState(), ""))
	err.Detail = "update.before of " + job + " is running, and a commit does not interrupt it"
	return err
}
