package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// heldWork lists the operations that are suspended in the whole cluster.
func heldWork(v *engine.View) []api.HeldWork {
	all := []api.HeldWork{}
	v.Stops(func(r *record.Stop) bool {
		all = append(all, api.HeldWork{
			Work: api.Work(r.What), Reason: r.Reason, By: r.By, At: millis(r.At), Until: record.OptionalTime(r.Until),
		})
		return true
	})
	return all
}

// holdHandlers handles operations on work that is held in the whole cluster.
type holdHandlers struct{ *handlerDeps }

func (s holdHandlers) listHolds(
	ctx context.Context, v *engine.View, in *ReadParams,
) (*opResponse[api.Page[api.HeldWork]], error) {
	return singlePage(heldWork(v)), nil
}

func (s holdHandlers) holdWork(
	ctx context.Context, _ *struct{}, in *api.HoldWorkRequest,
) (*opResponse[api.Changed], error) {
	if len(in.Work) == 0 {
		return nil, invalidInput("body.work", nil, "is missing: it lists what to hold, of %s", formatWorkKinds())
	}
	for _, w := range in.Work {
		if !slices.Contains(api.Works, w) {
			return nil, invalidInput("body.work", w, "%q cannot be held: it must be one of %s", w, formatWorkKinds())
		}
	}
	if strings.TrimSpace(in.Reason) == "" {
		return nil, invalidInput("body.reason", in.Reason,
			"is missing: it is shown to everybody whose request is rejected")
	}
	if err := checkReason(in.Reason); err != nil {
		return nil, err
	}
	until, err := expiryAfter("body.for", in.For)
	if err != nil {
		return nil, err
	}
	return s.executeChange(ctx, core.StopWork{Kinds: in.Work, Reason: in.Reason, Until: until})
}

func formatWorkKinds() string {
	texts := make([]string, len(api.Works))
	for i, w := range api.Works {
		texts[i] = string(w)
	}
	return strings.Join(texts, ", ")
}

type workInput struct {
	Work string `path:"work" maxLength:"255" doc:"What is held: deploys, crons, bounces or replacements"`
}

func (s holdHandlers) resumeWork(ctx context.Context, in *workInput) (*opResponse[api.Changed], error) {
	if w := api.Work(in.Work); !slices.Contains(api.Works, w) && w != api.WorkReplacements {
		return nil, newProblem(http.StatusNotFound, "%q cannot be held: it must be one of %s, replacements",
			in.Work, formatWorkKinds()).withKind("not-found")
	}
	return s.executeChange(ctx, core.ResumeWork{Kinds: []api.Work{api.Work(in.Work)}})
}
