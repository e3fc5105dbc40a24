package cli

import (
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
)

// failingAttempts fails the first request in one way, and all later ones in another.
type failingAttempts struct{ next, later string }

func (f *failingAttempts) RoundTrip(r *http.Request) (*http.Response, error) {
	failure := f.next
	f.next = f.later
	status := http.StatusServiceUnavailable
	switch failure {
	case "lost":
		return nil, io.EOF
	case "refused":
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	case "too-many-requests":
		status = http.StatusTooManyRequests
	case "conflict":
		status = http.StatusConflict
	}
	body := `{"type":"urn:perigee:` + failure + `","detail":"` + failure + `; nothing was changed"}`
	return &http.Response{StatusCode: status, Request: r, Body: io.NopCloser(strings.NewReader(body)),
		Header: http.Header{"Content-Type": {"application/problem+json"}}}, nil
}

func TestWrite_ReportsAnAttemptThatMayHaveTakenEffect(t *testing.T) {
	t.Parallel()
	for attempts, want := range map[failingAttempts]string{
		{"lost", "refused"}:                      "may have taken effect",
		{"lost", "unavailable"}:                  "unavailable; an earlier attempt may have taken effect",
		{"outcome-unknown", "refused"}:           "outcome-unknown",
		{"outcome-unknown", "unavailable"}:       "unavailable; an earlier attempt may have taken effect",
		{"outcome-unknown", "too-many-requests"}: "too-many-requests; an earlier attempt may have taken effect",
		{"outcome-unknown", "conflict"}:          "conflict",
		{"refused", "unavailable"}:               "unavailable",
		{"unavailable", "refused"}:               "Is it running?",
	} {
		synctest.Test(t, func(t *testing.T) {
			c, err := client.New("http://127.0.0.1:7300", client.WithHTTPClient(&http.Client{Transport: new(attempts)}))
			require.NoError(t, err)
			_, err = c.ResumeJob(t.Context(), "web/prod/shop", client.WriteOptions{})
			require.Contains(t, explainError(err), want, attempts)
		})
	}
}
