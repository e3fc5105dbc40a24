package core

import (
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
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
