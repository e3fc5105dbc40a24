package executor_test

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

// fakeStore acts as both the scheduler that grants uploads and the object store.
type fakeStore struct {
	*httptest.Server
	// intercept, if set, may handle the nth request to the store.
	intercept func(w http.ResponseWriter, r *http.Request, n int) bool

	mu      sync.Mutex
	objects map[string]string
	puts    int
}

func newFakeStore(t testing.TB, intercept func(http.ResponseWriter, *http.Request, int) bool) *fakeStore {
	d := &fakeStore{objects: map[string]string{}, intercept: intercept}
	d.Server = httptest.NewServer(d)
	t.Cleanup(d.Close)
	return d
}

func (d *fakeStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == api.UploadPath {
		var req api.UploadRequest
		if json.NewDecoder(r.Body).Decode(&req) != nil || req.Key != "the key" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		var out api.UploadGrants
		for _, name := range req.Objects {
			out.Grants = append(out.Grants, api.UploadGrant{
				URL:     d.URL + (&url.URL{Path: "/store/" + name}).EscapedPath(),
				Headers: map[string]string{"X-Granted": "yes"}})
		}
		_ = json.NewEncoder(w).Encode(out)
		return
	}
	d.mu.Lock()
	d.puts++
	n := d.puts
	d.mu.Unlock()
	if d.intercept != nil && d.intercept(w, r, n) {
		return
	}
	text, err := io.ReadAll(r.Body)
	if err != nil || r.Method != http.MethodPut || r.Header.Get("X-Granted") != "yes" {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.objects[strings.TrimPrefix(r.URL.Path, "/store/")] = string(text)
}

// names returns the names of the objects, sorted.
func (d *fakeStore) names() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.objects))
}

func (d *fakeStore) index(t testing.TB) (out api.Outputs) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	require.NoError(t, json.Unmarshal([]byte(d.objects[api.OutputIndex]), &out))
	return out
}

func withOutputs(d *api.Definition, patterns ...string) *api.Definition {
	d.Spec.Outputs = patterns
	d.Upload = &api.Upload{Key: "the key", Within: api.Duration(time.Minute), Size: api.GiB}
	return d
}

func withSchedulers(schedulers ...string) option {
	return option{agent: func(a *fakeAgent) { a.schedulers = schedulers }}
}

func TestOutputs_AreUploadedWhateverTheOutcome(t *testing.T) {
	t.Parallel()
	s := newFakeStore(t, nil)
	r := start(t, withOutputs(definition(`mkdir -p shots/a; cd shots; echo 1 > 'a/100% ü'; echo 2 > 'new
line'; ln -s a/100*ü inside; ln -s /etc/passwd outside; mkfifo pipe; ln -s a dir
echo 3 > ../tmp/junk; echo no > ../other; exit 3`), "shots/**", "**/junk", "none"), withSchedulers(s.URL))
	end := r.await("FAILED")
	require.Equal(t, []string{"files/shots/a/100% ü", "files/shots/inside", "files/shots/new\nline", "index.json"},
		s.names())
	require.Equal(t, 3, end.report.Outputs)
	require.Zero(t, end.report.NoOutputs)
	require.NotContains(t, end.Message, "outputs", "links, pipes and patterns without files are no failures")
	all := s.index(t)
	require.Empty(t, all.Problem)
	errs := map[string]string{}
	for _, f := range all.Files {
		if errs[f.Path] = f.Error; f.Error == "" {
			require.Equal(t, digest([]byte(s.objects["files/"+f.Path])), f.SHA256)
		}
	}
	require.Equal(t, map[string]string{"shots/a/100% ü": "", "shots/new\nline": "", "shots/inside": "",
		"shots/outside": "path escapes from parent",
		"shots/pipe":    "it is not a regular file", "shots/dir": "it is a link to a directory"}, errs)
	require.Equal(t, 0, r.exit())
}

// Package upload tests the other failures of stores, with a fake clock.
func TestOutputs_FailuresAreReported(t *testing.T) {
	t.Parallel()
	s := newFakeStore(t, func(w http.ResponseWriter, r *http.Request, n int) bool {
		if n == 1 {
			_, _ = io.CopyN(io.Discard, r.Body, 1)
			panic(http.ErrAbortHandler)
		}
		if r.URL.Path != "/store/files/a" {
			return false
		}
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		return true
	})
	end := start(t, withOutputs(definition("echo 1 > a; echo 2 > b"), "?"), withSchedulers(s.URL)).await("FINISHED")
	require.Equal(t, []string{"files/b", "index.json"}, s.names())
	require.Contains(t, end.Message, "; 1 of 2 outputs were not uploaded: a: the store returned 413")
	require.Equal(t, 1, end.report.Outputs)
	require.Equal(t, 1, end.report.NoOutputs)
}

// A task may run for weeks, and its schedulers be replaced meanwhile.
func TestOutputs_FindCurrentLeader(t *testing.T) {
	t.Parallel()
	s := newFakeStore(t, nil)
	r := start(t, withOutputs(definition("echo 1 > a"), "a"), withSchedulers("http://"+testport.Closed(t), s.URL))
	r.await("FINISHED")
	require.Equal(t, []string{"files/a", "index.json"}, s.names())
	require.Len(t, r.agent.subscriptions(), 2)
	require.Equal(t, 0, r.exit())
}

// Schedulers repeat stop requests. A repeated request cancels the upload only if it leaves no time.
func TestOutputs_EndWhenThereIsNoTime(t *testing.T) {
	t.Parallel()
	received := make(chan struct{}, 10)
	s := newFakeStore(t, func(_ http.ResponseWriter, r *http.Request, _ int) bool {
		_, _ = io.Copy(io.Discard, r.Body)
		received <- struct{}{}
		<-r.Context().Done()
		return true
	})
	r := start(t, withOutputs(definition("echo 1 > a"), "a"), withSchedulers(s.URL))
	<-received
	r.agent.kill("task-1", -1)
	r.await("KILLING")
	require.Equal(t, "STARTING/fetch RUNNING/run KILLING/stop", r.updates())
	r.agent.kill("task-1", 0)
	require.Contains(t, r.await("FINISHED").Message, "1 of 1 outputs were not uploaded: a: the task had to end")
	require.Equal(t, 0, r.exit())
}

func TestOutputs_WithTheLog(t *testing.T) {
	t.Parallel()
	s := newFakeStore(t, nil)
	d := withHooks(withOutputs(definition("echo hello")), api.Hook{Name: "collect", Command: "echo bye"})
	d.Upload.Logs = true
	start(t, d, withSchedulers(s.URL)).await("FINISHED")
	require.Equal(t, "hello\n", s.objects["logs/stdout.0"])
	require.Equal(t, "bye\n", s.objects["logs/collect/stdout.0"])
	require.Len(t, s.index(t).Logs, 8, "with the times of both streams, of both processes")
}

func TestOutputs_ExclusionsAndAlternatives(t *testing.T) {
	t.Parallel()
	s := newFakeStore(t, nil)
	d := definition("mkdir -p shots/raw; touch shots/a.png shots/a.key shots/raw/1 shots/raw/2 tmp/b.jpg tmp/b.key")
	start(t, withOutputs(d, "{shots,tmp}", "!**/*.key", "!shots/raw", "shots/raw/2"),
		withSchedulers(s.URL)).await("FINISHED")
	require.Equal(t, []string{"files/shots/a.png", "files/shots/raw/2", "files/tmp/b.jpg", "index.json"}, s.names())
}

func TestOutputs_AnInstanceReportsItsExitBeforeTheUpload(t *testing.T) {
	t.Parallel()
	reported, release := context.WithCancel(t.Context())
	s := newFakeStore(t, func(http.ResponseWriter, *http.Request, int) bool { <-reported.Done(); return false })
	d := withOutputs(definition("echo 1 > a; exit 3"), "a")
	d.Spec.Kind = api.KindService
	r := start(t, d, withSchedulers(s.URL))
	require.Equal(t, 3, r.await("KILLING").report.ExitCode)
	release()
	r.await("FAILED")
}

// newDownStore returns a store that refuses uploads until isUp is set.
func newDownStore(t *testing.T) (s *fakeStore, isUp *atomic.Bool) {
	isUp = new(atomic.Bool)
	return newFakeStore(t, func(w http.ResponseWriter, _ *http.Request, _ int) bool {
		if isUp.Load() {
			return false
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	}), isUp
}

func withLogUpload(kind api.Kind, d *api.Definition) *api.Definition {
	d = withOutputs(d)
	d.Spec.Kind, d.Upload.Logs = kind, true
	return d
}

func TestOutputs_AreRetriedAfterTheTaskHasEnded(t *testing.T) {
	t.Parallel()
	s, isUp := newDownStore(t)
	d := withLogUpload(api.KindCron, definition("echo hello"))
	d.Linger = api.Duration(time.Hour)
	r := start(t, d, withSchedulers(s.URL))
	end := r.await("FINISHED")
	require.Regexp(t, "the log was not uploaded: .*503.*retried for another minute", end.Message)
	require.False(t, end.report.Lingers, "the next run must not wait for this executor")
	isUp.Store(true)
	require.Equal(t, 0, r.exit())
	require.Empty(t, s.index(t).Problem)
	require.Equal(t, "hello\n", s.objects["logs/stdout.0"])
}

func TestOutputs_RetriesDoNotHoldAVolume(t *testing.T) {
	t.Parallel()
	s, _ := newDownStore(t)
	r := startOn(t, t.TempDir(), withLogUpload(api.KindService, withVolume("echo hello")), withSchedulers(s.URL))
	end := r.await("FINISHED")
	require.Contains(t, end.Message, "the log was not uploaded")
	require.NotContains(t, end.Message, "retried")
	require.Equal(t, 0, r.exit())
}
