package httpapi

import (
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

func (s jobHandlers) getAutoscale(
	_ context.Context, v *engine.View, in *jobInput,
) (*opResponse[api.AutoscaleEvaluation], error) {
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	switch {
	case r.Autoscaling == nil:
		return nil, newProblem(http.StatusNotFound, "%s is not autoscaled", r.Key).withKind("not-found")
	case s.Autoscaler != nil:
		if e := s.Autoscaler.Evaluation(r.Key); e != nil {
			return reply(*e), nil
		}
	}
	return nil, newProblem(http.StatusNotFound, "this leader has not evaluated %s yet", r.Key).withKind("not-found")
}

func (s jobHandlers) resumeAutoscaling(ctx context.Context, in *JobChange) (*opResponse[api.Written], error) {
	return s.executeJobWrite(ctx, core.ResumeAutoscaling{Job: in.key(), IfMatch: in.revision})
}
