package httpapi

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// ExpiryParams holds the parameter of changes that can be reverted automatically.
type ExpiryParams struct {
	For string `query:"for" maxLength:"32" doc:"Revert the change after this time: 1h, at most 720h. By default it is permanent"`
}

// until returns when to revert a change, in Unix ms; 0 means never.
func (t ExpiryParams) until() (int64, error) {
	d, err := parseDuration("query.for", t.For, api.MaxTimed)
	switch {
	case err != nil:
		return 0, err
	case t.For == "":
		return 0, nil
	case d < time.Second:
		return 0, invalidInput("query.for", t.For, "is %s: it must be from 1s to %s",
			api.Duration(d), api.Duration(api.MaxTimed))
	}
	return time.Now().Add(d).UnixMilli(), nil
}

type pauseInput struct {
	JobChange
	ExpiryParams
	Reason string `query:"reason" maxLength:"1024" doc:"Reason, for people"`
}

func (s jobHandlers) pauseJob(ctx context.Context, in *pauseInput) (*opResponse[api.Written], error) {
	until, err := in.until()
	if err != nil {
		return nil, err
	}
	return s.executeJobWrite(ctx, core.PauseJob{Job: in.key(), Reason: in.Reason, Until: until, IfMatch: in.revision})
}

type timedInput struct {
	JobChange
	ExpiryParams
}

func (s jobHandlers) scaleFor(ctx context.Context, in *timedInput, body *api.Scale) (*opResponse[api.Written], error) {
	until, err := in.until()
	if err != nil {
		return nil, err
	}
	return s.scale(ctx, &in.JobChange, body, until)
}

func (s jobHandlers) skipHealth(ctx context.Context, in *timedInput) (*opResponse[api.Written], error) {
	until, err := in.until()
	if err != nil {
		return nil, err
	}
	if until == 0 {
		return nil, invalidInput("query.for", nil,
			"is missing: set how long to ignore health checks, for example for=1h")
	}
	return s.executeJobWrite(ctx, core.SkipHealth{Job: in.key(), Until: until, IfMatch: in.revision})
}

func (s jobHandlers) heedHealth(ctx context.Context, in *JobChange) (*opResponse[api.Written], error) {
	return s.executeJobWrite(ctx, core.SkipHealth{Job: in.key(), IfMatch: in.revision})
}
