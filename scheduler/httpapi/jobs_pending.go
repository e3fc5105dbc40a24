package httpapi

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

func (s jobHandlers) getPending(
	ctx context.Context, v *engine.View, in *jobInput,
) (*opResponse[api.JobPending], error) {
	if _, err := in.lookup(v); err != nil {
		return nil, err
	}
	out := reply(api.JobPending{Job: in.key(), Reasons: s.jobPendingReasons(ctx, v, in.key())})
	if out.Body.Reasons == nil {
		out.Body.Reasons = []api.PendingReason{}
	}
	return out, nil
}

type listPendingInput struct {
	ReadParams
	Paging
}

func (s jobHandlers) listPending(
	ctx context.Context, v *engine.View, in *listPendingInput,
) (*opResponse[api.Page[api.JobPending]], error) {
	sees := callerOf(ctx).sees
	return page(in.Paging, func(from string, yield func(string, string) bool) {
		for _, job := range s.pendingJobs(v) {
			if job > from && sees(job) && !yield(job, job) {
				return
			}
		}
	}, func(job string) (api.JobPending, bool) {
		reasons := s.jobPendingReasons(ctx, v, job)
		return api.JobPending{Job: job, Reasons: reasons}, len(reasons) > 0
	})
}
