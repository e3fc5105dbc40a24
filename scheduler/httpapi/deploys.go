package httpapi

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// deployHandlers handles operations on deploys.
type deployHandlers struct{ *handlerDeps }

type listDeploysInput struct {
	JobPath
	ReadParams
	Paging
}

func (s deployHandlers) listDeploys(
	ctx context.Context, v *engine.View, in *listDeploysInput,
) (*opResponse[api.Page[api.Deploy]], error) {
	r, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	before := ^uint64(0)
	if in.Cursor != "" {
		last, err := in.lastKey()
		if err != nil {
			return nil, err
		}
		if before, err = strconv.ParseUint(last, 10, 64); err != nil {
			return nil, invalidInput("query.cursor", in.Cursor, "is not a cursor of deploys")
		}
	}
	// Few deploys are retained per job, so collect them and iterate in reverse.
	var deploys []*record.Deploy
	v.Deploys(r.Key, func(d *record.Deploy) bool { deploys = append(deploys, d); return true })
	tasks := s.finder.FactsOf(v, r).Tasks
	out, err := page(in.Paging, func(_ string, yield func(string, *record.Deploy) bool) {
		for _, d := range slices.Backward(deploys) {
			if n := uint64(d.Number); n < before && !yield(strconv.FormatUint(n, 10), d) {
				return
			}
		}
	}, func(d *record.Deploy) (api.Deploy, bool) { return s.apiDeploy(v, d, r, tasks), true })
	if err == nil {
		linkHistory(s.handlerDeps, out, "deploys", r.Key)
	}
	return out, err
}

// current stands for the deploy in progress or, without one, for the one that set the job's current spec.
const current = "current"

// DeployPath names a deploy.
type DeployPath struct {
	JobPath
	Number string `path:"number" maxLength:"10" doc:"Number of the deploy, or current for the one in progress"`
}

// number returns the number in the path, or 0 for current.
func (p DeployPath) number() (uint32, error) {
	if p.Number == current {
		return 0, nil
	}
	n, err := strconv.ParseUint(p.Number, 10, 32)
	if err != nil || n == 0 {
		return 0, invalidInput("path.number", p.Number, "is not the number of a deploy: write it as 12, or current")
	}
	return uint32(n), nil
}

// lookup returns the records of the job and the deploy, or a 404 error.
func (p DeployPath) lookup(v *engine.View) (*record.Job, *record.Deploy, error) {
	n, err := p.number()
	if err != nil {
		return nil, nil, err
	}
	r, err := p.JobPath.lookup(v)
	if err != nil {
		return nil, nil, err
	}
	if n == 0 {
		n = r.Deploy
		if latest := deployInProgress(v, r.Key); latest != 0 {
			n = latest
		}
	}
	if d := v.Deploy(r.Key, n); d != nil {
		return r, d, nil
	}
	return nil, nil, newProblem(http.StatusNotFound, "%s has no deploy %d, or it is no longer kept",
		r.Key, n).withKind("not-found")
}

type getDeployInput struct {
	DeployPath
	ReadParams
	WaitParams
	IfNoneMatch string `header:"If-None-Match" doc:"Return 304 if the deploy still has this ETag; with wait, return as soon as it has another"`
	Original    bool   `query:"original" doc:"Return the spec as it was submitted, without defaults"`
}

// getDeploy returns a deploy, either immediately, or after waiting until it has ended or has stalled because of a
// failure. With If-None-Match, it waits for any change instead.
func (s deployHandlers) getDeploy(
	ctx context.Context, v *engine.View, in *getDeployInput,
) (*opResponse[api.Deploy], error) {
	wait, err := in.duration()
	if err != nil {
		return nil, err
	}
	_, d, err := in.lookup(v)
	if err != nil {
		if n, err := in.number(); n > 0 && err == nil && s.History != nil {
			out, err := s.pastDeploy(ctx, in.JobPath, n, in.Original)
			if err == nil {
				s.addBeforeLog(ctx, &out.Body)
			}
			return out, err
		}
		return nil, err
	}
	in.Number = strconv.FormatUint(uint64(d.Number), 10) // replaces current
	var out *opResponse[api.Deploy]
	clientETag := strings.TrimPrefix(in.IfNoneMatch, "W/")
	wasStalled, first := false, true // for a deploy that has already stalled, wait until it moves on
	_, waitErr := s.await(ctx, v, wait, func(v *engine.View) bool {
		out, err = s.deployResponse(ctx, v, in.DeployPath)
		stalled := err == nil && out.Body.Rollout != nil && out.Body.Rollout.Failed != ""
		if first || !stalled {
			wasStalled, first = stalled, false
		}
		return err != nil || out.Body.State.Over() || stalled && !wasStalled ||
			clientETag != "" && !isSameETag(out.ETag, clientETag)
	})
	if waitErr != nil {
		return nil, waitErr
	}
	if wait == 0 {
		out, err = s.deployResponse(ctx, v, in.DeployPath)
	}
	if err == nil {
		s.addBeforeLog(ctx, &out.Body)
	}
	if err == nil && in.Original {
		out.Body.Spec = originalSpec(callerOf(ctx), d)
	}
	if err == nil && isSameETag(out.ETag, clientETag) {
		out.Status = http.StatusNotModified
	}
	return out, err
}

func isSameETag(etag, clientETag string) bool { return strings.TrimPrefix(etag, "W/") == clientETag }

// deployResponse returns a deploy as of a view, with a weak ETag computed from its state.
func (s deployHandlers) deployResponse(
	ctx context.Context, v *engine.View, p DeployPath,
) (*opResponse[api.Deploy], error) {
	r, d, err := p.lookup(v)
	if err != nil {
		return nil, err
	}
	out := reply(s.deployWithProgress(v, d, r))
	out.Body.RollbackSecrets = s.rollbackSecrets(v, r, d)
	out.Body.Variables = callerOf(ctx).variablesOf(d)
	out.Body.Actions = s.newActionFinder(ctx, v).ofDeploy(r, d)
	text, err := json.Marshal(out.Body)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(text)
	out.ETag = `W/"` + hex.EncodeToString(sum[:8]) + `"`
	if spec := s.specs.Get(d); spec != nil {
		out.Body.Spec = callerOf(ctx).visibleSpec(spec.Spec)
	}
	return out, nil
}

const (
	// minProgressInterval is the shortest interval between two progress events of a deploy.
	minProgressInterval = 200 * time.Millisecond
	// progressPollInterval is how often to check why a deploy is waiting. The journal does not record why a task is
	// pending.
	progressPollInterval = 2 * time.Second
)

type followDeployInput struct {
	DeployPath
	ReadParams
}

func (s deployHandlers) followDeploy(
	ctx context.Context, v *engine.View, in *followDeployInput,
) (*huma.StreamResponse, error) {
	r, d, err := in.lookup(v)
	if err != nil {
		return nil, err
	}
	job, created, number, last := r.Key, r.CreatedAt, d.Number, []byte(nil)
	t := &watchStream{s: s.handlerDeps, kind: "deploys", minInterval: minProgressInterval,
		maxInterval: progressPollInterval}
	t.poll = func(v *engine.View) watchEvent {
		r, d := v.Job(job), v.Deploy(job, number)
		if r == nil || d == nil || r.CreatedAt != created {
			return watchEvent{last: true} // a client that reconnects learns that it is gone
		}
		state := s.deployWithProgress(v, d, r)
		text, err := json.Marshal(state)
		if err == nil && bytes.Equal(text, last) {
			return watchEvent{}
		}
		last = text
		if d.State.Terminal() {
			s.addBeforeLog(ctx, &state)
			return watchEvent{event: "end", state: state, last: true}
		}
		return watchEvent{event: "progress", state: state}
	}
	return t.startAt(v), nil
}
