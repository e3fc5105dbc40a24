package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/eventtest"
	"github.com/perigee-sched/perigee/cli/exit"
)

// TestEventLine_OfEveryType checks that the line for every event type says what the event is about and
// what happened.
func TestEventLine_OfEveryType(t *testing.T) {
	t.Parallel()
	o := &output{now: func() time.Time { return time.Date(2026, 11, 21, 3, 20, 0, 0, time.UTC) }}
	var b strings.Builder
	for _, kind := range api.EventKinds() {
		for _, et := range kind.Types {
			e := et.Example
			e.Time = time.Date(2026, 11, 21, 3, 11, 39, 0, time.Local)
			_, line, ok := strings.Cut(eventLine(o, &e, true), ":39  ")
			require.True(t, ok)
			fmt.Fprintln(&b, line)
		}
	}
	file := filepath.Join("testdata", "events.txt")
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(b.String()), 0o644))
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(want), b.String(), "run with -update, and look at the difference")
}

// newLossyServer returns a fake scheduler that closes the connection after each event. After event 2 was read, it drops
// events up to 4.
func newLossyServer(t *testing.T) *httptest.Server {
	event := func(w http.ResponseWriter, n int) {
		e := api.EventTypes()["job.resumed"].Example
		e.ID = fmt.Sprintf("i1-%d-0", n)
		b, err := json.Marshal(e)
		require.NoError(t, err)
		fmt.Fprintf(w, "id: %s\nevent: %s\ndata: %s\n\n", e.ID, e.Type, b)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch after := r.Header.Get("Last-Event-ID"); after {
		case "i1-2-0":
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusGone)
			fmt.Fprint(w,
				`{"title":"Gone","status":410,"detail":"too old","errors":[{"location":"query.after","message":"is too old","value":"i1-4-0"}]}`)
		case "i1-6-0":
			<-r.Context().Done()
		default:
			var n int
			_, err := fmt.Sscanf(after, "i1-%d-0", &n)
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, ": heartbeat\n\n")
			if err == nil {
				event(w, n+1)
			} else {
				event(w, 1)
			}
		}
	}))
	t.Cleanup(server.Close)
	return server
}

// TestEvents_FollowsAcrossGaps checks that following survives lost connections and reports missing
// events.
func TestEvents_FollowsAcrossGaps(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	errs := new(bytes.Buffer)
	out := &matchWriter{want: `"i1-6-0"`, then: cancel}
	Run(ctx, []string{"event", "list", "-f", "-o", "json", "--type", "job.resumd", "--api", newLossyServer(t).URL},
		Streams{Out: out, Err: errs})
	var ids []string
	for line := range strings.Lines(out.String()) {
		require.NoError(t, eventtest.Check([]byte(line)), "one CloudEvent a line")
		var e api.Event
		require.NoError(t, json.Unmarshal([]byte(line), &e))
		ids = append(ids, e.ID)
	}
	require.Equal(t, []string{"i1-1-0", "i1-2-0", "i1-5-0", "i1-6-0"}, ids)
	require.Contains(t, errs.String(), "warning: the events after i1-2-0 up to i1-4-0 are no longer kept")
	require.Contains(t, errs.String(), `warning: no known event type matches "job.resumd"; did you mean job.resumed?`)
}

// TestEvents_StopsOnWriteError checks that following ends with an error when the output cannot be written.
func TestEvents_StopsOnWriteError(t *testing.T) {
	t.Parallel()
	read, out := io.Pipe()
	require.NoError(t, read.Close())
	var errs bytes.Buffer
	require.Equal(t, exit.Failed,
		Run(t.Context(), []string{"event", "list", "-f", "--api", newLossyServer(t).URL}, Streams{Out: out, Err: &errs}))
	require.Contains(t, errs.String(), "error: io: read/write on closed pipe")
}

// matchWriter calls then once the output contains want.
type matchWriter struct {
	bytes.Buffer
	want string
	then func()
}

func (u *matchWriter) Write(b []byte) (int, error) {
	n, err := u.Buffer.Write(b)
	if strings.Contains(u.String(), u.want) {
		u.then()
	}
	return n, err
}

func TestEvents_ListsWholeBacklogOrFails(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, backlogEnd string
		code             int
	}{{"complete", "i1-2-0", 0}, {"connection lost", "i1-3-0", exit.Failed}} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(api.HeaderBacklogEnd, c.backlogEnd)
			fmt.Fprint(w, "id: i1-2-0\ndata: {\"id\": \"i1-2-0\"}\n\n")
			w.(http.Flusher).Flush()
			if c.code == 0 {
				<-r.Context().Done()
			}
		}))
		t.Cleanup(server.Close)
		var out bytes.Buffer
		code := Run(t.Context(), []string{"event", "list", "--after", "i1-1-0", "-o", "json", "--api", server.URL},
			Streams{Out: &out, Err: io.Discard})
		require.Equal(t, c.code, code, c.name)
		require.Equal(t, c.code == 0, strings.Contains(out.String(), `"i1-2-0"`), c.name)
	}
}

func TestEventShow_PrintsErrorsAsText(t *testing.T) {
	t.Parallel()
	r := newFakeAPI(t, map[string]any{"GET /v1/history/events/e": &api.Problem{Status: 404, Detail: "gone\x1b[2J"}})
	_, out, errs := r.run("event", "show", "e")
	require.Contains(t, errs, "gone")
	require.NotContains(t, errs, "\x1b")
	require.NotContains(t, out+errs, "{")
}
