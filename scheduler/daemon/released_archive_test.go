package daemon_test

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/history/pgtest"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// releasedNotes is what scripts/keep-state has noted about a state.
type releasedNotes struct {
	At        time.Time
	Token     string                       // of an admin
	Responses map[string]any               // of the release, by path
	Tokens    map[string]bool              // whether each is valid
	Secrets   map[string]map[string][]byte // current values, by secret and field
	// Repeatable is a request with an idempotency key.
	Repeatable struct {
		Path, Body, Key string
		Response        struct{ Runs []string }
	}
	Quarantined string // a job
	DeferredRun string `json:"deferred_run"` // of that job; its task has finished during the quarantine
	Accepted    struct {
		Job, Group string
		Runs       int
	}
}

// releasedState is an unpacked archive of scripts/keep-state, with the configuration that opens it.
type releasedState struct {
	*testing.T
	releasedNotes
	release string // its commit
	dir     string
	config  *config.Server
	url     string // of the scheduler, once it is started
}

// forEachArchive runs a test on the archives of all releases that have one of the suffixes.
func forEachArchive(t *testing.T, test func(*releasedState), suffixes ...string) {
	for _, archive := range releasedArchives(t, suffixes...) {
		t.Run(strings.TrimSuffix(filepath.Base(archive), ".tar.gz"), func(t *testing.T) {
			t.Parallel()
			test(unpackReleased(t, archive))
		})
	}
}

func releasedArchives(t *testing.T, suffixes ...string) (all []string) {
	for _, suffix := range suffixes {
		found, err := filepath.Glob("testdata/released/*-" + suffix + ".tar.gz")
		require.NoError(t, err)
		require.NotEmpty(t, found, suffix)
		all = append(all, found...)
	}
	return all
}

func unpackReleased(t *testing.T, archive string) *releasedState {
	r := &releasedState{T: t, dir: t.TempDir()}
	r.release, _, _ = strings.Cut(filepath.Base(archive), "-")
	untarReleased(t, archive, r.dir)
	notes, err := os.ReadFile(r.path("notes.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(notes, &r.releasedNotes))
	require.NotEmpty(t, r.Responses)
	r.configure()
	if r.has("zookeeper") {
		r.startServers()
	}
	return r
}

func untarReleased(t *testing.T, archive, dir string) {
	f, err := os.Open(archive)
	require.NoError(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	require.NoError(t, err)
	for in := tar.NewReader(unzipped); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		require.NoError(t, err)
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			require.NoError(t, os.MkdirAll(path, 0o700))
			continue
		}
		content, err := io.ReadAll(in)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, content, 0o600))
	}
}

func (r *releasedState) path(name string) string { return filepath.Join(r.dir, name) }

func (r *releasedState) has(name string) bool {
	_, err := os.Stat(r.path(name))
	return err == nil
}

// configure repeats the settings of scripts/keep-state. Mesos and the load balancer are unavailable, so that nothing
// changes.
func (r *releasedState) configure() {
	unavailable := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	r.Cleanup(unavailable.Close)
	consumers := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	r.Cleanup(consumers.Close)
	c, _, err := config.LoadServer("", nil, nil)
	require.NoError(r, err)
	r.config = c
	c.API.Listen = "127.0.0.1:0"
	c.Access.Mode = "token"
	c.Executor.Path = executorPath
	c.Defaults.User = "nobody"
	c.Mesos.Master = unavailable.Listener.Addr().String()
	c.Balancer.URL = unavailable.URL + "/balancer/request"
	c.Webhooks.Proxy = consumers.URL
	c.Journal.URL = "file://" + r.path("journal")
	c.History.URL = "sqlite://" + r.path("journal-history.db")
	c.Firehose.URL = "file://" + r.path("firehose.jsonl")
	if r.has("secrets.key") {
		c.Secrets.Key = r.path("secrets.key")
	}
	if r.Responses["/v1/identity"] != nil {
		c.Identity.Issuer = "https://perigee.example.com"
	}
	if r.has("jobs.git") {
		c.Repositories.File = r.path("repositories.yaml")
		text := fmt.Sprintf("jobs: {url: %q, teams: [git]}\n", "file://"+r.path("jobs.git"))
		require.NoError(r, os.WriteFile(c.Repositories.File, []byte(text), 0o600))
	}
}

// startServers serves the journal with ZooKeeper, and the history with PostgreSQL.
func (r *releasedState) startServers() {
	postgres, err := pgtest.Start()
	testenv.Require(r.T, err)
	r.Cleanup(postgres.Close)
	zookeeper, err := zktest.Start(r.path("zookeeper"), zktest.Options{})
	testenv.Require(r.T, err)
	r.Cleanup(zookeeper.Close)
	database, err := postgres.Database()
	require.NoError(r, err)
	output, err := testenv.Command("psql", "--no-psqlrc", "--quiet", "--set", "ON_ERROR_STOP=1",
		"--file", r.path("history.sql"), database).CombinedOutput()
	require.NoError(r, err, string(output))
	r.config.Journal.URL = "zk://" + zookeeper.Address + "/perigee"
	r.config.Journal.Credentials = "perigee:kept"
	r.config.History.URL = database
}

// lead starts today's scheduler at the time when the state was saved, and waits until it leads.
func (r *releasedState) lead() (stop func()) {
	started := time.Now()
	urls, ended := make(chan string, 1), make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		ended <- daemon.Run(ctx, daemon.Options{
			Config:    r.config,
			Log:       slog.New(slog.NewTextHandler(testLog{r.T}, nil)),
			Now:       func() time.Time { return r.At.Add(time.Since(started)) },
			Listening: func(url string) { urls <- url },
		})
	}()
	select {
	case r.url = <-urls:
	case err := <-ended:
		cancel()
		r.Fatalf("the scheduler has ended: %v", err)
	}
	stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(r, <-ended)
	})
	r.Cleanup(stop)
	bubble.Eventually(r, "the scheduler leads", func() bool {
		var scheduler struct{ Role string }
		return r.send(r.request(http.MethodGet, "/v1/scheduler", ""), &scheduler) == nil && scheduler.Role == "leader"
	})
	return stop
}

// request returns a request of the admin.
func (r *releasedState) request(method, path, body string) *http.Request {
	req, err := http.NewRequest(method, r.url+path, strings.NewReader(body))
	require.NoError(r, err)
	req.Header.Set("Authorization", "Bearer "+r.Token)
	req.Header.Set("Content-Type", "application/json")
	return req
}

func (r *releasedState) send(req *http.Request, response any) error {
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusBadRequest {
		problem, _ := io.ReadAll(resp.Body)
		return fmt.Errorf("%s %s: %s: %s", req.Method, req.URL.Path, resp.Status, problem)
	}
	return json.NewDecoder(resp.Body).Decode(response)
}

func (r *releasedState) get(path string) (response any) {
	require.NoError(r, r.send(r.request(http.MethodGet, path, ""), &response))
	return response
}

func (r *releasedState) readJournal() *contents.State {
	state, _, err := restore.ReadJournal(r.Context(), r.config, slog.New(slog.DiscardHandler))
	require.NoError(r, err)
	return state
}

func (r *releasedState) readBackup() (*contents.State, backup.Header) {
	f, err := os.Open(r.path("backup"))
	require.NoError(r, err)
	defer f.Close()
	state, header, _, err := contents.Read(f)
	require.NoError(r, err)
	return state, header
}
