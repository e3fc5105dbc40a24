package cli

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli/exit"
)

// newRevokingServer starts a fake scheduler that revokes the token after the first message of a stream, and then ends
// the stream.
func newRevokingServer(t *testing.T) (url string, rejected *atomic.Int32) {
	var over atomic.Bool
	rejected = new(atomic.Int32)
	const deploy = `{"job":"web/prod/site","number":1,"state":"in_progress","created_at":"2026-11-21T03:11:39Z"}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if over.Load() {
			rejected.Add(1)
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w,
				`{"type":"urn:perigee:token-revoked","title":"Unauthorized","status":401,"detail":"token 435namd367 was revoked at 2026-11-21T03:11:40Z"}`)
			return
		}
		report := func(text string) {
			fmt.Fprint(w, text)
			over.Store(true)
			require.NoError(t, http.NewResponseController(w).Flush())
		}
		switch path := r.URL.Path; {
		case path == "/v1/events":
			report(": heartbeat\n\n")
		case strings.HasSuffix(path, "/endpoints/watch"):
			report("event: endpoints\ndata: {\"job\":\"web/prod/site\",\"index\":1,\"endpoints\":[]}\n\n")
		case strings.HasSuffix(path, "/deploys/1/events"):
			report("event: deploy\ndata: " + deploy + "\n\n")
		case strings.HasSuffix(path, "/deploys/1"):
			fmt.Fprint(w, deploy)
		case strings.HasSuffix(path, "/log"):
			report(`{"line":"hello","place":"1"}` + "\n")
			panic(http.ErrAbortHandler)
		case strings.HasPrefix(path, "/v1/tasks/"):
			fmt.Fprint(w, `{"id":"t1","job":"web/prod/site","state":"running","agent":"a1","host":"h1"}`)
		default:
			fmt.Fprint(w,
				`{"job":"web/prod/site","kind":"service","spec":{"job":"web/prod/site","kind":"service","ports":["http"]}}`)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, rejected
}

// TestFollowing_EndsWithTheToken checks that commands that follow something end with an error when the
// token is revoked.
func TestFollowing_EndsWithTheToken(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "endpoints")
	for _, args := range []string{
		"event list -f", "endpoint list web/prod/site --watch",
		"endpoint list web/prod/site --watch -t haproxy-servers --file " + file,
		"deploy show web/prod/site 1 --watch", "logs -f t1",
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			url, rejected := newRevokingServer(t)
			var out, errs bytes.Buffer
			code := Run(context.Background(), append(strings.Fields(args), "--token", "pgt_x", "--api", url),
				Streams{Out: &out, Err: &errs})
			require.Equal(t, exit.Rejected, code, errs.String())
			require.Contains(t, errs.String(), "token 435namd367 was revoked at ")
			require.LessOrEqual(t, rejected.Load(), int32(2), "it does not keep retrying")
		})
	}
}
