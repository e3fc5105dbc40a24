package httpapi

import (
	"context"
	"crypto/hmac"
	"encoding/json"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/discovery/endpointfiles"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// endpointFileHandlers streams files with endpoints to executors.
type endpointFileHandlers struct {
	*handlerDeps
	feed *endpointfiles.Feed
}

// serve streams the files of a live task, for as long as this scheduler knows the current endpoints.
func (s endpointFileHandlers) serve(rw http.ResponseWriter, r *http.Request) {
	var req api.EndpointFilesRequest
	if err := json.NewDecoder(http.MaxBytesReader(rw, r.Body, maxSmallBody)).Decode(&req); err != nil {
		newProblem(http.StatusBadRequest, "the request cannot be read: %v", err).write(rw)
		return
	}
	spec, p := s.specOfWatcher(s.Scheduler.View(), &req)
	if p != nil {
		p.write(rw)
		return
	}
	w := writerOf(r.Context())
	defer s.metrics.trackStream(w, "endpoint_files")()
	ctx, cancel := s.streamContext(r.Context())
	defer cancel()
	watch := s.feed.Watch(spec)
	defer watch.Close()
	setBinaryHeaders(w)
	s.stream(ctx, w, req.Task, watch)
}

func (s endpointFileHandlers) stream(ctx context.Context, w *responseWriter, task string, watch *endpointfiles.Watch) {
	control, heartbeat := http.NewResponseController(w), [][]byte{{'\n'}}
	ticker := time.NewTicker(api.EndpointFilesHeartbeat)
	defer ticker.Stop()
	for {
		parts := heartbeat
		select {
		case <-watch.Changed():
			parts = watch.Take()
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		v := s.Scheduler.View()
		if t := v.Task(task); t == nil || t.State.Terminal() || s.checkCurrent(v) != nil {
			return
		}
		extendDeadline(w)
		for _, part := range parts {
			if _, err := w.Write(part); err != nil {
				return
			}
		}
		if control.Flush() != nil {
			return
		}
	}
}

// checkCurrent returns a problem unless the endpoints in a view are the cluster's. A file is better left as it is than
// replaced from an older state.
func (s endpointFileHandlers) checkCurrent(v *engine.View) *problem {
	reason := ""
	switch {
	case !v.Leads || !s.Scheduler.Leads():
		reason = "this scheduler does not lead"
	case v.Cluster().GetUnsettled():
		reason = "the cluster has been restored from a backup, and its tasks are not known yet"
	default:
		return nil
	}
	return newProblem(http.StatusServiceUnavailable, "%s", reason).withKind("unavailable").retryAfter(1)
}

// specOfWatcher authenticates an executor, and returns the spec of its task.
func (s endpointFileHandlers) specOfWatcher(v *engine.View, req *api.EndpointFilesRequest) (*api.Spec, *problem) {
	if p := s.checkCurrent(v); p != nil {
		return nil, p
	}
	key := core.ExecKey(v.Cluster(), req.Task)
	if key == "" || !hmac.Equal([]byte(api.EndpointFilesKey(key)), []byte(req.Key)) {
		return nil, newProblem(http.StatusForbidden, "the key is not that of this task").withKind("forbidden")
	}
	t := v.Task(req.Task)
	if t == nil || t.State.Terminal() {
		return nil, newProblem(http.StatusConflict, "the task has ended, so it gets no endpoints").withKind("conflict")
	}
	parsed := s.specs.Get(v.Deploy(t.Job, t.Deploy))
	if parsed == nil {
		return nil, newProblem(http.StatusConflict, "deploy %d of %s is no longer kept", t.Deploy, t.Job).
			withKind("conflict")
	}
	return &parsed.Spec, nil
}
