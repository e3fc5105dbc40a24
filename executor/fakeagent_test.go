package executor_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/listener"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// fakeAgent implements the agent's side of the executor API, as recorded from Apache Mesos. The
// tests need a fake because they cover situations that only occur when an agent is in trouble.
type fakeAgent struct {
	schedulers []string // the leader at each subscription

	t       testing.TB
	address string

	mu         sync.Mutex
	server     *http.Server
	changed    chan struct{}
	stream     chan any // events of the current subscription
	queued     []any    // events to deliver after the next SUBSCRIBE
	statuses   []status // in order of arrival, without repetitions
	subscribes []subscribeCall
	errors     []string

	withhold bool // do not acknowledge updates
	react    func(status)
	respond  func(callType string, n int) int
	calls    map[string]int

	containers map[string]*fakeContainer // nested containers by ID
	sandbox    string                    // of the executor
	cgroups2   bool                      // it has the bug of Mesos's isolator for cgroups v2
	// The connection of the first launch breaks, and leaves a container without a process.
	breaksFirstLaunch bool
	// If not nil: closed when an image is pulled, which takes until pulled is closed.
	pulls  chan struct{}
	pulled chan struct{}
}

type subscribeCall struct {
	At      time.Time
	Tasks   []json.RawMessage `json:"unacknowledged_tasks"`
	Updates []struct {
		Status status `json:"status"`
	} `json:"unacknowledged_updates"`
}

type object = map[string]any

func newFakeAgent(t testing.TB) *fakeAgent {
	a := &fakeAgent{
		t:          t,
		address:    testport.Address(t),
		changed:    make(chan struct{}),
		calls:      map[string]int{},
		containers: map[string]*fakeContainer{},
	}
	a.listen()
	t.Cleanup(a.crash)
	t.Cleanup(func() { require.Empty(t, a.failures(), "wrong calls of the executor") })
	return a
}

// listen starts the agent, or restarts it at the same address.
func (a *fakeAgent) listen() {
	l, err := listener.Listen(a.address)
	require.NoError(a.t, err)
	server := &http.Server{Handler: http.HandlerFunc(a.serve)}
	a.mu.Lock()
	a.server = server
	a.mu.Unlock()
	go func() { _ = server.Serve(l) }() // ends with crash
}

// crash stops the agent like kill -9: all connections break.
func (a *fakeAgent) crash() { _ = a.server.Close() }

func (a *fakeAgent) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
	close(a.changed)
	a.changed = make(chan struct{})
}

func (a *fakeAgent) changeSignal() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.changed
}

func (a *fakeAgent) received() []status {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.statuses)
}

func (a *fakeAgent) subscriptions() []subscribeCall {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.subscribes)
}

func (a *fakeAgent) failures() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.errors)
}

func (a *fakeAgent) event(e any) {
	a.change(func() {
		a.queued = append(a.queued, e)
		a.flush()
	})
}

// flush sends queued events if the executor is subscribed.
func (a *fakeAgent) flush() {
	for a.stream != nil && len(a.queued) > 0 {
		a.stream <- a.queued[0]
		a.queued = a.queued[1:]
	}
}

func (a *fakeAgent) launch(task string, data []byte) {
	a.event(object{"type": "LAUNCH", "launch": object{"task": object{
		"task_id": object{"value": task}, "name": task, "agent_id": object{"value": "agent-1"}, "data": data}}})
}

func (a *fakeAgent) kill(task string, grace time.Duration) {
	kill := object{"task_id": object{"value": task}}
	if grace >= 0 {
		kill["kill_policy"] = object{"grace_period": object{"nanoseconds": grace.Nanoseconds()}}
	}
	a.event(object{"type": "KILL", "kill": kill})
}

func (a *fakeAgent) acknowledge(s status) {
	a.event(object{
		"type": "ACKNOWLEDGED", "acknowledged": object{"task_id": object{"value": s.Task.Value}, "uuid": s.UUID},
	})
}

func (a *fakeAgent) fail(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.errors = append(a.errors, fmt.Sprintf(format, args...))
}

func (a *fakeAgent) serve(w http.ResponseWriter, req *http.Request) {
	var call struct {
		Type      string                   `json:"type"`
		Framework struct{ Value string }   `json:"framework_id"`
		Executor  struct{ Value string }   `json:"executor_id"`
		Subscribe *subscribeCall           `json:"subscribe"`
		Update    *struct{ Status status } `json:"update"`
		Message   *struct{ Data []byte }   `json:"message"`
		containerCalls
	}
	body, err := io.ReadAll(req.Body)
	if err == nil {
		err = json.Unmarshal(body, &call)
	}
	if err != nil {
		return // the connection broke
	}
	if about := call.call(); about != nil && req.URL.Path == "/api/v1" {
		switch code := a.codeFor(call.Type); code {
		case 0:
			a.serveContainer(w, req, call.Type, about)
		case http.StatusNotFound: // libprocess sends no body for a missing route
			w.WriteHeader(code)
		default:
			http.Error(w, "as the test wants", code)
		}
		return
	}
	if req.URL.Path != "/api/v1/executor" || req.Header.Get("Content-Type") != "application/json" ||
		call.Framework.Value != "framework-1" || call.Executor.Value != "executor-1" {
		a.fail("%s %s %s", req.Method, req.URL, body)
	}
	if code := a.codeFor(call.Type); code != 0 {
		http.Error(w, "as the test wants", code)
		return
	}
	switch {
	case call.Type == "SUBSCRIBE" && call.Subscribe != nil:
		a.subscribe(w, req, call.Subscribe)
	case call.Type == "UPDATE" && call.Update != nil:
		a.update(w, call.Update.Status)
	default:
		a.fail("unexpected call %s", body)
	}
}

func (a *fakeAgent) codeFor(callType string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls[callType]++
	if a.respond == nil {
		return 0
	}
	return a.respond(callType, a.calls[callType])
}

func (a *fakeAgent) subscribe(w http.ResponseWriter, req *http.Request, s *subscribeCall) {
	stream := make(chan any, 100)
	s.At = time.Now()
	a.change(func() {
		scheduler := ""
		if n := len(a.schedulers); n > 0 {
			scheduler = a.schedulers[min(len(a.subscribes), n-1)]
		}
		stream <- object{
			"type": "SUBSCRIBED",
			"subscribed": object{
				"framework_info": object{"webui_url": scheduler}, "container_id": object{"value": "container-1"},
			},
		}
		a.subscribes = append(a.subscribes, *s)
		a.stream = stream
		a.flush()
	})
	for _, u := range s.Updates {
		a.recordUpdate(u.Status)
	}
	defer a.change(func() {
		if a.stream == stream {
			a.stream = nil
		}
	})
	w.Header().Set("Content-Type", "application/json")
	for {
		select {
		case e := <-stream:
			b, err := json.Marshal(e)
			require.NoError(a.t, err)
			fmt.Fprintf(w, "%d\n%s", len(b), b)
			w.(http.Flusher).Flush()
		case <-req.Context().Done():
			return
		}
	}
}

func (a *fakeAgent) update(w http.ResponseWriter, s status) {
	if len(s.UUID) != 16 || s.UUID[6]>>4 != 4 || s.Source != "SOURCE_EXECUTOR" ||
		s.Executor.Value != "executor-1" || s.Time == 0 {
		a.fail("bad update %+v", s)
	}
	w.WriteHeader(http.StatusAccepted)
	a.recordUpdate(s)
}

// recordUpdate records and acknowledges an update.
func (a *fakeAgent) recordUpdate(s status) {
	if err := json.Unmarshal(s.Data, &s.report); err != nil {
		a.fail("data of an update: %v: %s", err, s.Data)
	}
	a.change(func() {
		if !slices.ContainsFunc(a.statuses, func(old status) bool { return string(old.UUID) == string(s.UUID) }) {
			a.statuses = append(a.statuses, s)
		}
	})
	if !a.isWithholding() {
		a.acknowledge(s)
	}
	if a.react != nil {
		a.react(s)
	}
}

func (a *fakeAgent) isWithholding() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.withhold
}
