package cli

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// handlerSequence serves successive requests with successive handlers.
type handlerSequence struct {
	mu        sync.Mutex
	responses []http.HandlerFunc
	requests  []string
}

func (a *handlerSequence) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	a.requests = append(a.requests, r.URL.RawQuery)
	respond := a.responses[0]
	a.responses = a.responses[1:]
	a.mu.Unlock()
	respond(w, r)
}

// TestLogs_FollowOutlivesSchedulers checks that a followed log continues where it left off after a
// scheduler was killed at any point, and while the next one is loading its journal.
func TestLogs_FollowOutlivesSchedulers(t *testing.T) {
	t.Parallel()
	problem := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"status":%d}`, status)
		}
	}
	killed := func(w http.ResponseWriter, _ *http.Request) { panic(http.ErrAbortHandler) }
	text := func(s string, whole bool) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, s)
			w.(http.Flusher).Flush()
			if !whole {
				panic(http.ErrAbortHandler)
			}
		}
	}
	content := &handlerSequence{responses: []http.HandlerFunc{killed, problem(http.StatusServiceUnavailable),
		text(`{"place":"4","line":"one"}`+"\n"+`{"place":"8","li`, false), problem(http.StatusServiceUnavailable),
		text(`{"place":"8","line":"two"}`+"\n", true)}}
	mux := http.NewServeMux()
	mux.Handle("/v1/tasks/x-1/log", content)
	mux.HandleFunc("/v1/tasks/x-1", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"id":"x-1","job":"web/devel/hello","instance":0,"state":"running"}`)
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	var out, errs bytes.Buffer
	code := Run(t.Context(), []string{"logs", "--stdout", "-f", "x-1"},
		Streams{In: strings.NewReader(""), Out: &out, Err: &errs, Environ: []string{"PERIGEE_API=" + s.URL}})
	require.Zero(t, code, errs.String())
	require.Equal(t, "one\ntwo\n", out.String())
	require.Empty(t, content.responses)
	require.Contains(t, content.requests[4], "after=4")
}

// TestLogs_AreAStream checks that the first lines of a log are printed before its end arrives.
func TestLogs_AreAStream(t *testing.T) {
	t.Parallel()
	read, out := io.Pipe()
	printed := bufio.NewReader(read)
	mux := http.NewServeMux()
	mux.HandleFunc("/v1/tasks/x-1/log", func(w http.ResponseWriter, _ *http.Request) {
		for i := range 3 {
			fmt.Fprintf(w, `{"place":"%d","line":"line %[1]d"}`+"\n", i)
			w.(http.Flusher).Flush()
			line, err := printed.ReadString('\n')
			assert.NoError(t, err)
			assert.Equal(t, fmt.Sprintf("line %d\n", i), line)
		}
	})
	mux.HandleFunc("/v1/tasks/x-1", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"id":"x-1","job":"web/devel/hello","instance":0,"state":"running"}`)
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	var errs bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	code := Run(ctx, []string{"logs", "--stdout", "-n", "-1", "x-1"},
		Streams{In: strings.NewReader(""), Out: out, Err: &errs, Environ: []string{"PERIGEE_API=" + s.URL}})
	require.NoError(t, out.Close())
	require.Zero(t, code, errs.String())
}
