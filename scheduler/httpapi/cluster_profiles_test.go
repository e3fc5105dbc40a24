package httpapi_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Tests that record are not parallel, because a process has one profiler.

func TestProfiles_AreOfTheSchedulerThatIsAsked(t *testing.T) {
	bubble.RealTime(t, "the runtime's profiler")
	_, standby, _ := beginPair(t)
	marks := map[string]string{"cpu": "nanoseconds", "heap": "inuse_space", "allocs": "alloc_space",
		"goroutine": "engine.(*Engine).Run", "trace": " trace\x00"}
	for _, kind := range api.ProfileKinds() {
		p, err := standby.Profile(t.Context(), kind.Name, min(1, int(kind.Max.Seconds())))
		require.NoError(t, err, kind.Name)
		require.Equal(t, api.RoleStandby, p.Role)
		if kind.Name != "trace" {
			r, err := gzip.NewReader(bytes.NewReader(p.Content))
			require.NoError(t, err, kind.Name)
			p.Content, err = io.ReadAll(r)
			require.NoError(t, err, kind.Name)
		}
		require.True(t, bytes.Contains(p.Content, []byte(marks[kind.Name])), kind.Name)
	}
}

func TestProfiles_RejectInvalidInput(t *testing.T) { bubble.Run(t, testProfiles_RejectInvalidInput) }
func testProfiles_RejectInvalidInput(t *testing.T) {
	w := begin(t)
	for query, want := range map[string]string{
		"cpu?seconds=301": "at most 300", "cpu?seconds=9223372036854775807": "at most 300",
		"trace?seconds=11": "at most 10", "heap?seconds=1": "snapshot", "cpu?seconds=0": "query.seconds",
		"memory": "goroutine",
	} {
		resp := w.do("GET", "/v1/profiles/"+query, "")
		resp.problem(http.StatusUnprocessableEntity)
		require.Contains(t, resp.body, want)
	}
}

// profileStarts is a log that keeps the lines about profiles.
type profileStarts chan string

func (p profileStarts) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("profile started")) {
		p <- string(line)
	}
	return len(line), nil
}

// deadlineRecorder records the connection's last deadlines.
type deadlineRecorder struct {
	*httptest.ResponseRecorder
	read, write time.Time
}

func (d *deadlineRecorder) SetReadDeadline(at time.Time) error  { d.read = at; return nil }
func (d *deadlineRecorder) SetWriteDeadline(at time.Time) error { d.write = at; return nil }

func TestProfiles_RecordOneAtATimeUntilInterrupted(t *testing.T) {
	bubble.RealTime(t, "the runtime's profiler")
	started := make(profileStarts, 1)
	w := begin(t, withAccess(httpapi.ReadsTeam),
		func(w *world) { w.options.Log = slog.New(slog.NewTextHandler(started, nil)) })
	id, admin := w.tokenOf(&record.Token{Role: "admin", Team: "*"})
	start := func(ctx context.Context) <-chan int {
		r := httptest.NewRequestWithContext(ctx, "GET", w.url+"/v1/profiles/cpu?seconds=300", nil)
		r.Header.Set("Authorization", strings.TrimPrefix(admin, "Authorization: "))
		resp, status := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}, make(chan int, 1)
		end := time.Now().Add(300 * time.Second)
		go func() {
			w.server.Handler().ServeHTTP(resp, r)
			status <- resp.Code
		}()
		select {
		case line := <-started:
			require.Contains(t, line, `kind=cpu duration=5m0s by="token `+id)
		case <-status:
			require.FailNow(t, "no profile started", resp.Body.String())
		}
		require.True(t, resp.read.After(end) && resp.write.After(end), "the connection outlasts the profile")
		return status
	}

	connection, disconnect := context.WithCancel(t.Context())
	status := start(connection)
	require.Contains(t, w.do("GET", "/v1/profiles/cpu", "", admin).problem(http.StatusConflict).Detail,
		"already recording a cpu profile")
	disconnect()
	require.NotContains(t, []int{http.StatusOK, http.StatusInternalServerError}, <-status)

	status = start(t.Context())
	w.token("admin", "*") // so that the revoked one is not the last admin
	w.execute(core.Request{Op: core.RevokeToken{ID: id}})
	require.Equal(t, http.StatusUnauthorized, <-status)
}
