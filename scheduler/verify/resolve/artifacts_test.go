package resolve

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/probe"
)

// hangingTransport is a network whose hosts never respond.
type hangingTransport struct{ requests chan struct{} }

func (s hangingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests <- struct{}{}
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// However many stores do not respond, a rollback is rejected in time, and only a few requests run concurrently.
func TestUnresponsiveStores(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		requested := make(chan struct{}, 100)
		r := &Resolver{Stores: hangingTransport{requested}}
		var downloads []download
		for range 30 {
			downloads = append(downloads, download{check: func(ctx context.Context) probe.Result {
				result, _ := r.requestArtifact(ctx, http.MethodGet, "https://store.example.com/a", "")
				return result
			}})
		}
		over := make(chan struct{})
		var results []probe.Result
		go func() {
			defer close(over)
			results = checkAll(t.Context(), downloads)
		}()
		synctest.Wait()
		require.Len(t, requested, maxChecks)
		<-over
		require.Equal(t, checksTimeout, time.Since(began))
		require.Len(t, results, 30)
		require.Equal(t, probe.Outage("its store did not respond in 5s"), results[0])
	})
}

func TestJudgeArtifact(t *testing.T) {
	const object, file = "s3://builds/a.pex", "https://store.example.com/a.pex"
	for _, example := range []struct {
		uri    string
		status int
		code   string
		want   probe.Outcome
		detail string
	}{
		{object, 403, "InvalidObjectState", probe.Unusable, "restore the archived object"},
		{object, 301, "PermanentRedirect", probe.Unusable, "correct outputs.region"},
		{object, 400, "AuthorizationQueryParametersError", probe.Unusable, "correct outputs.region"},
		{object, 403, "AccessDenied", probe.Denied, "returned 403"},
		{object, 400, "RequestTimeout", probe.Down, "RequestTimeout"},
		{file, 400, "AuthorizationQueryParametersError", probe.Denied, "returned 400"},
		{file, 200, "", probe.Down, "redirects to a web page"},
		{"https://store.example.com/index.html", 200, "", probe.Readable, ""},
	} {
		result := judgeArtifact(example.uri, &http.Response{
			StatusCode: example.status,
			Header:     http.Header{"Content-Type": {"text/html; charset=utf-8"}},
			Body:       io.NopCloser(strings.NewReader("<Error><Code>" + example.code + "</Code></Error>")),
			Request:    &http.Request{Response: &http.Response{StatusCode: http.StatusFound}},
		}, time.Now())
		require.Equal(t, example.want, result.Outcome, example)
		require.Contains(t, result.Detail, example.detail)
	}
}
