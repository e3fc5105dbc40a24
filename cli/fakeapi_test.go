package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// fakeAPI returns canned responses and records the requests. Tests that need the real responses use world.
type fakeAPI struct {
	*testing.T
	url       string
	mu        sync.Mutex
	responses map[string]any // by "METHOD /path"; an *api.Problem is an error, deploys and run groups are a stream
	requests  []string       // METHOD /path?query body
	keys      []string       // Idempotency-Key of writes, which plans are not
}

// emptyCluster has the responses to requests that many commands send on the side.
var emptyCluster = map[string]any{
	"GET /v1/whoami":              api.Caller{ProductionStages: api.DefaultProductionStages()},
	"GET /v1/repositories":        api.Page[api.Repository]{},
	"GET /v1/holds":               api.Page[api.HeldWork]{},
	"GET /v1/quarantines":         api.Page[api.Quarantine]{},
	"GET /v1/volumes":             api.Page[api.PersistentVolume]{},
	"POST " + helloPath + "/plan": api.Plan{},
	"GET /v1/summary":             api.Summary{},
}

func newFakeAPI(t *testing.T, responses map[string]any) *fakeAPI {
	t.Helper()
	r := &fakeAPI{T: t, responses: responses}
	s := bubble.NewServer(r)
	t.Cleanup(s.Close)
	r.url = s.URL
	return r
}

func (r *fakeAPI) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	body, _ := io.ReadAll(q.Body)
	r.mu.Lock()
	r.requests = append(r.requests, strings.TrimSpace(fmt.Sprintf("%s %s %s", q.Method, q.URL.RequestURI(), body)))
	if key := q.Header.Get(api.HeaderIdempotencyKey); key != "" && !strings.HasSuffix(q.URL.Path, "/plan") {
		r.keys = append(r.keys, key)
	}
	response, ok := r.responses[q.Method+" "+q.URL.Path]
	if job, isSummary := strings.CutSuffix(q.URL.Path, "/task-summary"); isSummary && !ok {
		response, ok = r.responses["GET "+job+"/tasks"]
		page, _ := response.(api.Page[api.Task])
		response = api.TaskSummary{Tasks: page.Items}
	}
	r.mu.Unlock()
	if !ok {
		response, ok = emptyCluster[q.Method+" "+q.URL.Path]
	}
	if respond, isComputed := response.(func(*http.Request) any); isComputed {
		response = respond(q)
	}
	if !ok {
		response = &api.Problem{Status: http.StatusNotFound, Type: "urn:perigee:not-found",
			Detail: "there is no " + q.URL.Path}
	}
	w.Header().Set(api.HeaderVersion, build.Version)
	switch a := response.(type) {
	case *api.Problem:
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(a.Status)
	case api.WrittenDeploy:
		if a.Created {
			w.WriteHeader(http.StatusCreated)
		}
	case string:
		w.Header().Set(api.HeaderSize, fmt.Sprint(len(a)))
		io.WriteString(w, a)
		return
	case []*api.Deploy:
		writeStream(w, a)
		return
	case []*api.RunGroup:
		writeStream(w, a)
		return
	case pausingStream:
		a.write(w)
		return
	}
	json.NewEncoder(w).Encode(response)
}

// writeStream writes server-sent events.
func writeStream[T any](w http.ResponseWriter, messages []*T) {
	w.Header().Set("Content-Type", "text/event-stream")
	for _, d := range messages {
		text, _ := json.Marshal(d)
		fmt.Fprintf(w, "data: %s\n\n", text)
	}
	w.(http.Flusher).Flush()
}

// run executes a command line.
func (r *fakeAPI) run(args ...string) (code int, out, errs string) {
	r.Helper()
	var o, e bytes.Buffer
	code = Run(r.Context(), args, Streams{
		In: strings.NewReader(""), Out: &o, Err: &e, Environ: []string{"PERIGEE_API=" + r.url},
	})
	return code, o.String(), e.String()
}

// lastWrite returns the last request other than GET.
func (r *fakeAPI) lastWrite() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := len(r.requests) - 1; i >= 0; i-- {
		if !strings.HasPrefix(r.requests[i], "GET") {
			return r.requests[i]
		}
	}
	return ""
}
