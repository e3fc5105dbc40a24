package executor_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// endpointServer is a fake scheduler that streams the file peers.
type endpointServer struct {
	*httptest.Server
	updates chan api.EndpointFileUpdate
}

func newEndpointServer(t testing.TB) *endpointServer {
	s := &endpointServer{updates: make(chan api.EndpointFileUpdate, 1000)}
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

func (s *endpointServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var q api.EndpointFilesRequest
	if json.NewDecoder(r.Body).Decode(&q) != nil || q.Key != api.EndpointFilesKey("exec key") {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	for http.NewResponseController(w).Flush() == nil {
		select {
		case u := <-s.updates:
			if u.Path == "" {
				return
			}
			_ = json.NewEncoder(w).Encode(u)
		case <-r.Context().Done():
			return
		}
	}
}

func (s *endpointServer) send(content string) {
	s.updates <- api.EndpointFileUpdate{Path: "peers", Content: content}
}

func (s *endpointServer) disconnect() { s.updates <- api.EndpointFileUpdate{} }

// withPeers returns a service with the file peers, which is healthy once its command has created the file up.
func withPeers(command string, reload *api.Reload) *api.Definition {
	d := definition(command)
	d.ExecKey = "exec key"
	d.Spec.Files = map[string]api.ConfigFile{"peers": {OnChange: reload,
		Endpoints: &api.FileEndpoints{Service: "web/devel/db", Port: "sql", Line: "$(HOST)"}}}
	d.Spec.Health = &api.Health{Command: &api.CommandCheck{Command: "test -e up"}, Interval: api.Duration(1e8)}
	return d
}

func (r *run) awaitFile(name, want string) {
	r.t.Helper()
	r.eventually(fmt.Sprintf("%q in %s", want, name), func() bool { return r.file(name) == want })
}

func TestEndpointFiles_AreReplacedAndSignalled(t *testing.T) {
	t.Parallel()
	s := newEndpointServer(t)
	d := withPeers(`trap 'cat peers >> seen' HUP; cat peers > seen; touch up; while :; do sleep 1000 & wait; done`,
		&api.Reload{Signal: "SIGHUP"})
	r := start(t, d, withSchedulers(s.URL))
	s.send("a\n")
	r.awaitHealth(true)
	r.awaitFile("seen", "a\na\n") // at the start, and for the trial of the signal
	opened, err := os.Open(filepath.Join(r.sandbox, "peers"))
	require.NoError(t, err)
	defer opened.Close()

	s.send("b\n")
	r.awaitFile("seen", "a\na\nb\n")
	old := make([]byte, 2)
	_, err = opened.Read(old)
	require.NoError(t, err)
	require.Equal(t, "a\n", string(old), "a reader keeps the whole old content")

	s.disconnect()
	s.send("b\n") // from the next leader, and no change
	s.updates <- api.EndpointFileUpdate{Path: "peers", Problem: "too large"}
	r.awaitMatch("the problem", func(s status) bool { return strings.Contains(s.report.FilesProblem, "too large") })
	require.Equal(t, "b\n", r.file("peers"))
	s.send("")
	s.send("c\n")
	r.awaitFile("seen", "a\na\nb\nc\n")
}

func TestEndpointFiles_CoalesceChangesAndRetryTheCommand(t *testing.T) {
	t.Parallel()
	s := newEndpointServer(t)
	reload := &api.Reload{Command: "test -e failed || { touch failed; exit 1; }; cat peers >> seen"}
	r := start(t, withPeers("touch up; exec sleep 1000", reload), withSchedulers(s.URL))
	s.send("")
	r.awaitHealth(true)
	const changes = 200
	for i := range changes {
		s.send(fmt.Sprintln(i + 1))
	}
	r.eventually("the last change", func() bool { return strings.HasSuffix(r.file("seen"), fmt.Sprintln(changes)) })
	require.Less(t, strings.Count(r.file("seen"), "\n"), changes/10)
}

func TestEndpointFiles_DoNotSignalAProcessThatWouldDie(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"exec sleep 1000", "sleep 1000; true", `exec bash -c "trap true EXIT; sleep 1000"`} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			s := newEndpointServer(t)
			r := start(t, withPeers("touch up; "+command, &api.Reload{Signal: "SIGHUP"}), withSchedulers(s.URL))
			s.send("a\n")
			waiting := r.awaitMatch("the refusal", func(s status) bool { return s.report.ReadyCheck != "" })
			require.Contains(t, waiting.report.ReadyCheck, "does not handle SIGHUP")
			require.Nil(t, waiting.Healthy)
			s.send("b\n")
			r.awaitFile("peers", "b\n")
			r.agent.kill("task-1", -1)
			r.await("KILLED")
		})
	}
}

func TestEndpointFiles_SignalTheProgramAndNoStepBeforeIt(t *testing.T) {
	t.Parallel()
	const setup = `echo 'trap "touch hit; exit 1" HUP; sleep 2 & wait' > migrate
		echo 'trap "cp peers seen" HUP; while :; do sleep 1000 & wait; done' > serve`
	for _, command := range []string{"sh migrate; exec sh serve", "sh serve 2>&1 | cat", "timeout 900 sh serve"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			s, d := newEndpointServer(t), withPeers(command, &api.Reload{Signal: "SIGHUP"})
			d.Spec.Setup = []string{setup}
			d.Spec.Health, d.Spec.Ready = nil, &api.Ready{After: new(api.Duration(0))}
			r := start(t, d, withSchedulers(s.URL))
			s.send("a\n")
			r.await("RUNNING")
			s.send("b\n")
			r.awaitFile("seen", "b\n")
			require.NoFileExists(t, filepath.Join(r.sandbox, "hit"))
		})
	}
}

// The runtimes of Go and Java catch the signal, only to exit.
func TestEndpointFiles_AProgramThatExitsOnItsSignalIsNeverReady(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ command, ending string }{
		"at once":         {`trap 'exit 7' HUP; touch up; sleep 1000 & wait`, "status 7"},
		"gracefully":      {`trap 'sleep 1.5; exit 0' HUP; touch up; sleep 1000 & wait`, "status 0"},
		"behind a script": {`touch up; sleep 2; trap 'exit 7' HUP; sleep 1000 & wait`, "status 7"},
	} {
		for _, hasCheck := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", check: ", hasCheck), func(t *testing.T) {
				t.Parallel()
				s, d := newEndpointServer(t), withPeers(c.command, &api.Reload{Signal: "SIGHUP"})
				if !hasCheck {
					d.Spec.Health, d.Spec.Ready = nil, &api.Ready{After: new(api.Duration(0))}
				}
				r := start(t, d, withSchedulers(s.URL))
				s.send("a\n")
				first := r.awaitMatch("a verdict", func(s status) bool {
					isReady := s.Healthy != nil && *s.Healthy || !hasCheck && strings.Contains(s.State, "RUNNING")
					return isReady || strings.Contains(s.State, "FAILED")
				})
				require.Regexp(t, c.ending+".* following the SIGHUP of on_change", first.Message)
			})
		}
	}
}

func TestEndpointFiles_ASlowProgramGetsNoSignalWhileItStarts(t *testing.T) {
	t.Parallel()
	const slowStart = `trap 'exit 7' HUP; sleep 11 & wait; trap 'cp peers seen' HUP; touch up
		while :; do sleep 1000 & wait; done`
	for _, hasCheck := range []bool{true, false} {
		t.Run(fmt.Sprint("check: ", hasCheck), func(t *testing.T) {
			t.Parallel()
			s, d := newEndpointServer(t), withPeers(slowStart, &api.Reload{Signal: "SIGHUP"})
			if !hasCheck {
				d.Spec.Health, d.Spec.Ready = nil, &api.Ready{After: new(api.Duration(15 * time.Second))}
			}
			r := start(t, d, withSchedulers(s.URL))
			s.send("a\n")
			r.await("RUNNING")
			s.send("b\n")
			r.awaitFile("seen", "b\n")
			s.send("c\n")
			r.awaitFile("seen", "c\n")
		})
	}
}

func TestEndpointFiles_AChangeDuringSetupIsReloaded(t *testing.T) {
	t.Parallel()
	s := newEndpointServer(t)
	d := withPeers("touch up; exec sleep 1000", &api.Reload{Command: "cp peers config"})
	d.Spec.Setup = []string{"cp peers config; until grep -q b peers; do sleep 0.05; done"}
	r := start(t, d, withSchedulers(s.URL))
	s.send("a\n")
	r.awaitFile("config", "a\n")
	s.send("b\n")
	r.awaitFile("config", "b\n")
}

func TestEndpointFiles_DelayTheStartUntilASchedulerResponds(t *testing.T) {
	t.Parallel()
	s := newEndpointServer(t)
	d := withPeers("touch up", nil)
	d.ExecKey = "another key"
	r := start(t, d, withSchedulers(s.URL))
	update := r.awaitMatch("the reason", func(s status) bool { return s.Message != "" })
	require.Contains(t, update.Message, "waits for its endpoints")
	r.agent.kill("task-1", -1)
	r.await("KILLED")
	require.NoFileExists(t, filepath.Join(r.sandbox, "up"))
}
