package httpapi

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

type pastTaskInput struct{ TaskPath }

func (s historyHandlers) getPastTask(ctx context.Context, in *pastTaskInput) (*opResponse[api.Task], error) {
	return s.pastTask(ctx, in.TaskPath)
}

type pastRunInput struct {
	JobPath
	Run string `path:"run" maxLength:"255" doc:"ID of the run"`
}

func (s historyHandlers) getPastRun(ctx context.Context, in *pastRunInput) (*opResponse[api.Run], error) {
	return s.pastRun(ctx, in.JobPath, in.Run)
}

type pastDeployInput struct {
	JobPath
	Number uint32 `path:"number" minimum:"1" doc:"Number of the deploy"`
}

func (s historyHandlers) getPastDeploy(ctx context.Context, in *pastDeployInput) (*opResponse[api.Deploy], error) {
	return s.pastDeploy(ctx, in.JobPath, in.Number, false)
}

type pastEventInput struct {
	Event string `path:"event" maxLength:"255" doc:"ID of the event"`
}

func (s historyHandlers) getPastEvent(ctx context.Context, in *pastEventInput) (*opResponse[api.Event], error) {
	h, err := s.requireHistory()
	if err != nil {
		return nil, err
	}
	id, err := engine.ParseEventID(in.Event)
	if err != nil {
		return nil, invalidInput("path.event", in.Event, "is not an event ID: write it as incarnation-index-ordinal")
	}
	e, err := h.FindEvent(ctx, id)
	switch {
	case err != nil:
		return nil, historyProblem(err)
	case e == nil || !callerOf(ctx).seesEvent(e.Event):
		return nil, newProblem(http.StatusNotFound, "there is no event %s, or it is no longer kept",
			in.Event).withKind("not-found")
	}
	return reply(s.apiEvent(callerOf(ctx), *e)), nil
}

func (s historyHandlers) getHistory(ctx context.Context, _ *struct{}) (*opResponse[api.HistoryState], error) {
	h, err := s.requireHistory()
	if err != nil {
		return nil, err
	}
	return reply(h.State(ctx)), nil
}
