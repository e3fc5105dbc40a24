package httpapi

import (
	"crypto/hmac"
	"encoding/json"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/tasks/outputs"
)

// maxUploadBody bounds a request for grants: api.MaxUploadBatch long names, with escape sequences.
const maxUploadBody = 1 << 20

// grantUploads lets the executor of a live task upload objects. Any scheduler can respond, also a standby.
func (s probeHandlers) grantUploads(w http.ResponseWriter, r *http.Request) {
	var req api.UploadRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxUploadBody)).Decode(&req); err != nil {
		newProblem(http.StatusBadRequest, "the request cannot be read: %v", err).write(w)
		return
	}
	v := s.Scheduler.View()
	t := v.Task(req.Task)
	key := core.TaskKey(v.Cluster(), req.Task)
	switch {
	case !v.Loaded && !v.Leads:
		newProblem(http.StatusServiceUnavailable, "this scheduler has not read its journal yet").
			withKind("unavailable").retryAfter(1).write(w)
		return
	case key == "" || !hmac.Equal([]byte(key), []byte(req.Key)):
		newProblem(http.StatusForbidden, "the key is not that of this task").write(w)
		return
	case s.Outputs == nil:
		newProblem(http.StatusConflict, "the schedulers no longer have an output store (outputs.url)").write(w)
		return
	case t == nil: // a standby may be behind
		newProblem(http.StatusServiceUnavailable, "this scheduler does not know the task").
			withKind("unavailable").retryAfter(1).write(w)
		return
	case t.State.Terminal():
		newProblem(http.StatusConflict, "the task has ended, so it can upload nothing more").write(w)
		return
	case len(req.Objects) > api.MaxUploadBatch:
		newProblem(http.StatusUnprocessableEntity, "%d objects: at most %d are allowed in a request",
			len(req.Objects), api.MaxUploadBatch).write(w)
		return
	}
	var out api.UploadGrants
	for _, name := range req.Objects {
		if !api.CheckObject(name) {
			newProblem(http.StatusUnprocessableEntity, "%q is not the name of an object of a task", name).write(w)
			return
		}
		grant, err := outputs.Grant(s.Outputs, t, name)
		if err != nil {
			newProblem(http.StatusBadGateway, "%v", err).write(w)
			return
		}
		out.Grants = append(out.Grants, grant)
	}
	writeJSON(w, out)
}
