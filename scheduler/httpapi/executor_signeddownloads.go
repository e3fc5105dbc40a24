package httpapi

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// serveSignedDownload sends the executor of a starting task a signed URL for one of its artifacts.
func (s probeHandlers) serveSignedDownload(w http.ResponseWriter, r *http.Request) {
	var req api.DownloadRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxSmallBody)).Decode(&req); err != nil {
		newProblem(http.StatusBadRequest, "the request cannot be read: %v", err).write(w)
		return
	}
	url, err := s.signDownload(&req)
	if err != nil {
		problemOf(err).write(w)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	writeJSON(w, api.SignedDownload{URL: url})
}

func (s probeHandlers) signDownload(req *api.DownloadRequest) (string, error) {
	t, spec, err := s.authenticateExecutor(s.Scheduler.View(), req.Task, req.Key)
	if err != nil {
		return "", err
	}
	if !slices.ContainsFunc(spec.Artifacts, func(a api.Artifact) bool { return a.URI == req.URI }) {
		return "", newProblem(http.StatusForbidden, "it is not an artifact of this task").withKind("forbidden")
	}
	object, err := s.Policy.Buckets.Authorize(api.JobKey(t.Job).Team(), req.URI)
	if err != nil {
		return "", newProblem(http.StatusForbidden, "it %v", err).withKind("forbidden")
	}
	if t.State == record.TaskState_TASK_STATE_RUNNING {
		return "", newProblem(http.StatusConflict, "the task already has its artifacts").withKind("conflict")
	}
	url, err := s.Presign(http.MethodGet, object)
	if err != nil {
		return "", newProblem(http.StatusServiceUnavailable, "%v", err).withKind("secret-unreadable").retryAfter(5)
	}
	return url, nil
}
