package httpapi_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

var millennium = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// store is an artifact store that records its requests.
type store struct {
	*httptest.Server
	mu       sync.Mutex
	requests []string
	gone     map[string]int // status by path; 200 otherwise
}

func newStore(t *testing.T) *store {
	s := &store{gone: map[string]int{}}
	s.Server = bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.requests = append(s.requests, strings.TrimSpace(r.Method+" "+r.URL.Path+" "+r.Header.Get("Range")))
		rest, moved := strings.CutPrefix(r.URL.Path, "/moved")
		switch status := s.gone[r.URL.Path]; {
		case moved:
			http.Redirect(w, r, rest, http.StatusFound)
		case status != 0:
			w.WriteHeader(status)
		case strings.HasPrefix(r.URL.Path, "/get/") && r.Method == http.MethodHead:
			w.WriteHeader(http.StatusMethodNotAllowed)
		case strings.HasPrefix(r.URL.Path, "/signed/") && r.Method == http.MethodHead:
			w.WriteHeader(http.StatusForbidden)
		default:
			http.ServeContent(w, r, "", millennium, strings.NewReader("an artifact"))
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// setStatus sets the status for a path, and returns and clears the requests so far.
func (s *store) setStatus(path string, status int) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	requests := s.requests
	s.requests = nil
	if path != "" {
		s.gone[path] = status
	}
	return requests
}

func artifacts(uris ...string) string {
	for i, uri := range uris {
		uris[i] = `{"uri": "` + uri + `", "sha256": "` + strings.Repeat("0", 64) + `"}`
	}
	return `"artifacts": [` + strings.Join(uris, ",") + `]`
}

// A rollback to a deploy whose artifact is gone is rejected before anything is changed.
func TestRollback_ChecksArtifactsFirst(t *testing.T) {
	bubble.Run(t, testRollback_ChecksArtifactsFirst)
}
func testRollback_ChecksArtifactsFirst(t *testing.T) {
	w, s := begin(t), newStore(t)
	w.deploy(shop,
		site(artifacts(s.URL+"/a.pex?token=secret", s.URL+"/get/b.pex", s.URL+"/signed/c.pex", s.URL+"/moved/d.pex",
			"file:///srv/e.pex")))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	w.deploy(shop, site(`"command": "./new"`))
	w.awaitDeployEnd(shop, 2, api.DeploySucceeded)
	require.Empty(t, s.setStatus("", 0), "nothing is looked for by a deploy")
	index := w.engine.View().Index

	s.setStatus("/a.pex", http.StatusGone)
	for path, body := range map[string]string{"the last": ``, "by number": `{"to": 1}`} {
		p := w.do("POST", "/v1/jobs/"+shop+"/rollback", body).problem(http.StatusConflict)
		require.Equal(t, "urn:perigee:artifact", p.Type, path)
		require.Contains(t, p.Detail, "deploy 1 of "+shop)
		require.Contains(t, p.Detail, s.URL+"/a.pex?token=*** is gone: its store returned 410")
		require.Contains(t, p.Detail, "nothing was changed")
		require.NotContains(t, p.Detail, "secret")
		require.Len(t, p.Errors, 1)
		require.Equal(t, "spec.artifacts[0].uri", p.Errors[0].Location)
	}
	require.Empty(t, w.events(index))
	s.setStatus("/a.pex", 0)
	d, err := w.Rollback(ctx, shop, api.RollbackRequest{}, client.WriteOptions{IdempotencyKey: "back"})
	require.NoError(t, err)
	require.EqualValues(t, 3, d.Number)
	require.Equal(t, api.DeployOfRollback, d.Kind)
	require.EqualValues(t, 1, d.Of)
	require.Equal(t, []string{"artifact file:///srv/e.pex was not checked: only agents can see it"},
		d.Warnings)
	require.ElementsMatch(t, []string{"GET /a.pex bytes=0-0", "GET /get/b.pex bytes=0-0", "GET /signed/c.pex bytes=0-0",
		"GET /moved/d.pex bytes=0-0", "GET /d.pex bytes=0-0"}, s.setStatus("/a.pex", http.StatusNotFound))
	w.awaitDeployEnd(shop, 3, api.DeploySucceeded)

	second, err := w.Rollback(ctx, shop, api.RollbackRequest{}, client.WriteOptions{IdempotencyKey: "back"})
	require.NoError(t, err, "a retry gets the same response")
	require.EqualValues(t, 3, second.Number)
	require.Empty(t, s.setStatus("", 0))
}

func TestRollback_UncheckedAndUnreachable(t *testing.T) {
	bubble.Run(t, testRollback_UncheckedAndUnreachable)
}
func testRollback_UncheckedAndUnreachable(t *testing.T) {
	w, s := begin(t), newStore(t)
	w.deploy(shop, site(artifacts(s.URL+"/a.pex")))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	w.deploy(shop, site(`"command": "./slow"`))
	s.setStatus("/a.pex", http.StatusGone)
	p := w.do("POST", "/v1/jobs/"+shop+"/rollback", ``).problem(http.StatusConflict)
	require.Contains(t, p.Detail, "unchecked")
	back, err := w.Rollback(ctx, shop,
		api.RollbackRequest{Unchecked: true, DeployNotes: api.DeployNotes{Message: "now"}}, client.WriteOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 2, back.Number, "it undoes the one in progress")
	require.Contains(t, w.awaitDeployEnd(shop, 2, api.DeployRolledBack).Reason, "rolled back by tester: now")

	w.deploy(shop, site(`"command": "./slow"`))
	s.Close()
	require.Contains(t, w.do("POST", "/v1/jobs/"+shop+"/rollback", ``).body, "only on agents that have it")
	w.awaitDeployEnd(shop, 3, api.DeployRolledBack)
}

func TestRollback_ToNothing(t *testing.T) { bubble.Run(t, testRollback_ToNothing) }
func testRollback_ToNothing(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(""))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	for body, status := range map[string]int{
		``: 409, `{"to": 7}`: 404, `{"to": -1}`: 422, `{"to": "one"}`: 422, `{"too": 1}`: 422, `[]`: 422, `{`: 400,
	} {
		w.do("POST", "/v1/jobs/"+shop+"/rollback", body).problem(status)
	}
	w.do("POST", "/v1/jobs/web/prod/none/rollback", ``).problem(http.StatusNotFound)
	a := w.do("POST", "/v1/jobs/"+shop+"/rollback", `{"to": 1}`)
	require.Equal(t, http.StatusOK, a.status)
	require.Contains(t, a.body, `"changed":false`)
}

// recordingScheduler records the last request to the core.
type recordingScheduler struct {
	*engine.Engine
	last atomic.Pointer[core.Request]
}

func (a *recordingScheduler) Do(ctx context.Context, r core.Request) (core.Result, *engine.View, error) {
	a.last.Store(&r)
	return a.Engine.Do(ctx, r)
}

// The rollback returns to the deploy that was checked, whatever happens meanwhile.
func TestRollback_TargetsCheckedDeploy(t *testing.T) {
	bubble.Run(t, testRollback_TargetsCheckedDeploy)
}
func testRollback_TargetsCheckedDeploy(t *testing.T) {
	a := new(recordingScheduler)
	w := begin(t, func(w *world) { a.Engine = w.engine; w.options.Scheduler = a })
	for _, command := range []string{"./one", "./two", "./three"} {
		d := w.deploy(shop, site(`"command": "`+command+`"`))
		w.awaitDeployEnd(shop, d.Number, api.DeploySucceeded)
	}
	d, err := w.Rollback(ctx, shop, api.RollbackRequest{}, client.WriteOptions{})
	require.NoError(t, err)
	require.EqualValues(t, 2, d.Of)
	require.EqualValues(t, 2, a.last.Load().Op.(core.RollBack).To)
}

func TestRollback_ChecksWorkflowTasks(t *testing.T) {
	bubble.Run(t, testRollback_ChecksWorkflowTasks)
}
func testRollback_ChecksWorkflowTasks(t *testing.T) {
	w, s := begin(t), newStore(t)
	for _, version := range []string{"/v1.pex", "/v2.pex"} {
		task := `{"command": "./load", "resources": {"cpus": 1, "memory": "1GiB"}, "artifacts": [{"uri": "` + s.URL +
			version + `", "sha256": "` + strings.Repeat("0", 64) + `"}]}`
		w.put("growth/prod/report", `{"kind": "workflow", "tasks": {"a": `+task+`, "b": `+task+`}}`)
	}
	s.setStatus("/v1.pex", http.StatusNotFound)
	p := w.do("POST", "/v1/jobs/growth/prod/report/rollback", "{}").problem(http.StatusConflict)
	require.Equal(t, "spec.tasks.a.artifacts[0].uri", p.Errors[0].Location)
	require.Equal(t, []string{"GET /v1.pex bytes=0-0"}, s.setStatus("", 0), "once for both tasks")
}

// Each stop has its own preflight.
func TestRollback_BeginsWhileTheStoreIsDown(t *testing.T) {
	for _, stopsFirst := range []string{"false", "true"} {
		t.Run(stopsFirst, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				w, s := begin(t), newStore(t)
				w.deploy(shop, site(artifacts(s.URL+"/a.pex")))
				w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
				w.deploy(shop, site(`"command": "./new", "update": {"stop_first": `+stopsFirst+`}`))
				w.awaitDeployEnd(shop, 2, api.DeploySucceeded)
				s.setStatus("/a.pex", http.StatusBadGateway)
				resp := w.do("POST", "/v1/jobs/"+shop+"/rollback", ``)
				require.Equal(t, http.StatusCreated, resp.status, resp.body)
				require.Contains(t, resp.body, "cannot be checked: its store returned 502")
			})
		})
	}
}
