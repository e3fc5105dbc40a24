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
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/history/pgtest"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// releasedState is the state of a released version, saved by scripts/keep-state: its journal and history, on disk or in
// servers, and its API responses about them.
type releasedState struct {
	dir     string
	At      time.Time
	Token   string
	Answers map[string]any // by path
}

// storageOption configures a scheduler to open the saved state.
type storageOption func(*config.Server)

// onDisk returns a journal in a directory, and a history in SQLite.
func (r *releasedState) onDisk(*testing.T) storageOption {
	return func(c *config.Server) {
		c.Journal.URL, c.History.URL = "file://"+filepath.Join(r.dir, "journal"),
			"sqlite://"+filepath.Join(r.dir, "journal-history.db")
	}
}

// inServers returns a journal in ZooKeeper, and a history in PostgreSQL.
func (r *releasedState) inServers(t *testing.T) storageOption {
	t.Helper()
	postgres, err := pgtest.Start()
	testenv.Require(t, err)
	t.Cleanup(postgres.Close)
	zookeeper, err := zktest.Start(filepath.Join(r.dir, "zookeeper"), zktest.Options{})
	testenv.Require(t, err)
	t.Cleanup(zookeeper.Close)
	address, err := postgres.Database()
	require.NoError(t, err)
	output, err := testenv.Command("psql", "--no-psqlrc", "--quiet", "--set", "ON_ERROR_STOP=1",
		"--file", filepath.Join(r.dir, "history.sql"), address).CombinedOutput()
	require.NoError(t, err, string(output))
	return func(c *config.Server) {
		c.Journal.URL, c.Journal.Credentials = "zk://"+zookeeper.Address+"/perigee", "perigee:kept"
		c.History.URL = address
	}
}

func openReleased(t *testing.T, archive string) *releasedState {
	t.Helper()
	r := &releasedState{dir: t.TempDir()}
	f, err := os.Open(archive)
	require.NoError(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	require.NoError(t, err)
	for in := tar.NewReader(unzipped); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		path := filepath.Join(r.dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			require.NoError(t, os.MkdirAll(path, 0o700))
			continue
		}
		content, err := io.ReadAll(in)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, content, 0o600))
	}
	text, err := os.ReadFile(filepath.Join(r.dir, "answers.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, r))
	require.NotEmpty(t, r.Answers)
	return r
}

// serve starts a scheduler with that state, at the time when it was saved, and returns its URL. Mesos is
// unreachable, so that nothing changes.
func (r *releasedState) serve(t *testing.T, from storageOption) string {
	t.Helper()
	away := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(away.Close)
	c, _, err := config.LoadServer("", nil, nil)
	require.NoError(t, err)
	c.API.Listen, c.Access.Mode, c.Mesos.Master = "127.0.0.1:0", "token", away.Listener.Addr().String()
	c.Executor.Path, c.Defaults.User = executorPath, "nobody"
	from(c)
	begun, urls, ended := time.Now(), make(chan string, 1), make(chan error, 1)
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		ended <- daemon.Run(ctx, daemon.Options{Config: c, Log: slog.New(slog.NewTextHandler(testLog{t}, nil)),
			Now: func() time.Time { return r.At.Add(time.Since(begun)) }, Listening: func(url string) { urls <- url }})
	}()
	select {
	case url := <-urls:
		t.Cleanup(func() {
			stop()
			require.NoError(t, <-ended)
		})
		return url
	case err := <-ended:
		stop()
		t.Fatalf("the scheduler ended: %v", err)
		return ""
	}
}

// get returns the response for a path, or an error while the state is being loaded.
func (r *releasedState) get(url, path string) (resp any, err error) {
	request, err := http.NewRequest(http.MethodGet, url+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+r.Token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return resp, json.NewDecoder(response.Body).Decode(&resp)
}

// isVolatile reports whether a field depends on the present rather than the stored state.
func isVolatile(field string, value any) bool {
	switch field {
	case "index", "through", "history", "last_used_at", "last_used_from", "retry_at":
		return true
	case "reason": // of a delivery that is being retried
		text, _ := value.(string)
		return strings.Contains(text, "consumer.invalid")
	case "pending": // the reason why something waits; if it is a number, it counts waiting tasks
		_, count := value.(float64)
		return !count
	}
	return false
}

// diffResponses lists everything in the old response that is missing or different in the new one. New fields are
// allowed.
func diffResponses(before, now any, at string) (all []string) {
	switch before := before.(type) {
	case map[string]any:
		now, _ := now.(map[string]any)
		for name, value := range before {
			if !isVolatile(name, value) {
				all = append(all, diffResponses(value, now[name], at+"."+name)...)
			}
		}
	case []any:
		now, _ := now.([]any)
		if len(now) != len(before) {
			return []string{fmt.Sprintf("%s: %d instead of %d", at, len(now), len(before))}
		}
		for n := range before {
			all = append(all, diffResponses(before[n], now[n], fmt.Sprintf("%s[%d]", at, n))...)
		}
	default:
		if before != now {
			all = append(all, fmt.Sprintf("%s: %v instead of %v", at, now, before))
		}
	}
	return all
}

// The stored state of each released version can be opened, and gives the same responses as in that version.
func TestReleased_StateOpens(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper, PostgreSQL")
	for _, kind := range []struct {
		name string
		open func(*releasedState, *testing.T) storageOption
	}{{"files", (*releasedState).onDisk}, {"servers", (*releasedState).inServers}} {
		for _, archive := range archives(t, kind.name) {
			t.Run(filepath.Base(archive), func(t *testing.T) {
				t.Parallel()
				r := openReleased(t, archive)
				url := r.serve(t, kind.open(r, t))
				bubble.Eventually(t, "the journal is loaded", func() bool {
					_, err := r.get(url, "/v1/jobs")
					return err == nil
				})
				for path, before := range r.Answers {
					now, err := r.get(url, path)
					require.NoError(t, err, path)
					require.Empty(t, diffResponses(before, now, path))
				}
				bubble.Eventually(t, "usage is recorded in the upgraded history", func() bool {
					totals, err := r.get(url, "/v1/usage/totals")
					require.NoError(t, err)
					return totals.(map[string]any)["period"].(map[string]any)["since"] != nil
				})
			})
		}
	}
}

// A backup of each released version can be restored, and contains the same as its journal.
func TestReleased_BackupsAreWhole(t *testing.T) {
	t.Parallel()
	for _, archive := range archives(t, "files") {
		r := openReleased(t, archive)
		kept, err := os.Open(filepath.Join(r.dir, "backup"))
		require.NoError(t, err)
		defer kept.Close()
		state, _, _, err := contents.Read(kept)
		require.NoError(t, err)
		require.NoError(t, contents.Verify(state))

		c, _, err := config.LoadServer("", nil, nil)
		require.NoError(t, err)
		r.onDisk(t)(c)
		journal, _, err := restore.ReadJournal(t.Context(), c, slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		require.Equal(t, asText(journal), asText(state))
	}
}

// archives returns the states saved by scripts/keep-state for each version with one kind of storage.
func archives(t *testing.T, kind string) []string {
	t.Helper()
	found, err := filepath.Glob("testdata/released/*-" + kind + ".tar.gz")
	require.NoError(t, err)
	require.NotEmpty(t, found)
	return found
}
