package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

type getOutcomeInput struct {
	JobPath
	Outcome string `path:"outcome" maxLength:"32" doc:"Last segment of the outcome's URL in the response to a write, such as deploy-12"`
	ReadParams
	WaitParams
}

// getOutcome returns an outcome, either immediately or after waiting until it is decided.
func (s deployHandlers) getOutcome(
	ctx context.Context, v *engine.View, in *getOutcomeInput,
) (*opResponse[api.Outcome], error) {
	wait, err := in.duration()
	if err != nil {
		return nil, err
	}
	v, err = s.await(ctx, v, wait, func(v *engine.View) bool {
		outcome, err := s.findOutcome(ctx, v, in)
		return err != nil || outcome.State.Over()
	})
	if err != nil {
		return nil, err
	}
	outcome, err := s.findOutcome(ctx, v, in)
	if err != nil {
		return nil, err
	}
	return reply(outcome), nil
}

func (s deployHandlers) findOutcome(ctx context.Context, v *engine.View, in *getOutcomeInput) (api.Outcome, error) {
	digits, isDeploy := strings.CutPrefix(in.Outcome, api.DeployOutcomePrefix)
	isScaling := false
	if !isDeploy {
		digits, isScaling = strings.CutPrefix(in.Outcome, api.ScalingOutcomePrefix)
	}
	number, err := strconv.ParseUint(digits, 10, 32)
	if err != nil || !isDeploy && !isScaling {
		return api.Outcome{}, invalidInput("path.outcome", in.Outcome,
			"is not an outcome: use outcome.url from the response to a write")
	}
	r, err := in.lookup(v)
	if err != nil {
		return api.Outcome{}, err
	}
	if isDeploy && v.Deploy(r.Key, uint32(number)) != nil {
		return s.deployOutcome(v, r.Key, uint32(number)), nil
	}
	if isDeploy && s.History != nil {
		past, err := s.pastDeploy(ctx, in.JobPath, uint32(number), false)
		if err != nil {
			return api.Outcome{}, err
		}
		return past.Body.AsOutcome(), nil
	}
	for rec := range r.Scalings {
		if isScaling && rec.Number >= number { // otherwise it has never existed
			return s.scalingOutcome(v, r.Key, number), nil
		}
	}
	return api.Outcome{}, newProblem(http.StatusNotFound, "%s has no outcome %s, or it is no longer kept",
		r.Key, in.Outcome).withKind("not-found")
}
