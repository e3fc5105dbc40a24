package httpapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// acceptJournalID is the ID of the operation.
const acceptJournalID = "accept-journal"

func (s schedulerHandlers) acceptJournal(ctx context.Context, _ *struct{}) (*opResponse[api.AcceptedJournal], error) {
	in := writeRequestOf(ctx)
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	accepted, err := s.Scheduler.AcceptJournal(ctx, in.actor, &record.Audit{
		Operation: in.by.Operation, Token: in.by.Token, From: in.by.From, Key: in.key, Team: access.AllTeams,
	})
	if errors.Is(err, engine.ErrNothingToAccept) || errors.Is(err, engine.ErrEmptyJournal) {
		return nil, newProblem(http.StatusConflict, "%v", err).withKind("conflict")
	}
	if err != nil {
		return nil, err
	}
	return reply(accepted), nil
}

// executorOf returns the scheduler that executes a write, or "". That is the leader, except for the write that ends a
// refusal to lead.
func (s *relay) executorOf(r *http.Request, status engine.Status) string {
	if status.OlderJournal != nil && s.operations.lookup(r).id == acceptJournalID {
		return status.OlderJournal.Elected
	}
	return status.Leader
}

// acceptsHere reports whether a request accepts the journal that this scheduler refuses.
func (s *relay) acceptsHere(r *http.Request) bool {
	if s.operations.lookup(r).id != acceptJournalID {
		return false
	}
	status := s.Scheduler.Status()
	return status.OlderJournal != nil && status.OlderJournal.Elected == status.Address
}
