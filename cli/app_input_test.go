package cli_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli"
)

// captureRequests runs a command against a scheduler with empty responses, and returns the requests.
func captureRequests(t *testing.T, environ []string, args ...string) string {
	t.Helper()
	var requests strings.Builder
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(err)
		}
		fmt.Fprintf(&requests, "%s %s?%s %s %s\n", r.Method, r.URL.Path, r.URL.Query().Encode(), body,
			r.Header.Get("Authorization"))
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"job":"web/prod/a","items":[]}`))
	}))
	defer s.Close()
	var out bytes.Buffer
	cli.Run(t.Context(), append([]string{"--api", s.URL}, args...),
		cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out, Environ: environ})
	require.NotEmpty(t, requests.String(), out.String())
	return requests.String()
}

// TestFlagsAsPeopleWriteThem checks days, and blanks after commas and in durations.
func TestFlagsAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		want string
		args []string
	}{
		{"for=48h", []string{"pause", "web/prod/a", "--for", "2d"}},
		{"for=1h30m", []string{"pause", "web/prod/a", "--for", "1h 30m"}},
		{`"expires_in":"36h"`, []string{"token", "create", "web", "viewer", "--expires", "1d12h"}},
		{`"stages":["devel","staging","test"]`,
			[]string{"token", "create", "web", "viewer", "--stage", "devel, staging", "--stage", "test"}},
		{`"keep":"48h"`, []string{"webhook", "rotate", "w1", "--keep", "2d"}},
		{"state=failed%2Clost", []string{"history", "task", "list", "--state", "failed, lost"}},
		{"type=job.removed%2Ctask.%2A", []string{
			"history", "event", "list", "--type", "job.removed, task.*,", "--since", "1d12h",
		}},
	} {
		require.Contains(t, captureRequests(t, nil, c.args...), c.want, "%q", c.args)
	}
}

// TestListsOfMoreThanAPage checks that -n may exceed the page size of the API.
func TestListsOfMoreThanAPage(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		limit, err := strconv.Atoi(r.URL.Query().Get("limit"))
		if isList := r.URL.Path != "/v1/jobs/web/prod/a"; isList && (err != nil || limit < 1 || limit > 1000) {
			w.WriteHeader(http.StatusUnprocessableEntity)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{
			"job": "web/prod/a", "items": make([]struct{}, limit), "next": "more",
		})
	}))
	t.Cleanup(s.Close)
	for _, verb := range [][]string{{"run", "list", "web/prod/a"}, {"deploy", "list", "web/prod/a"}, {"deploy-group", "list"}} {
		for n, want := range map[string]int{"2500": 2500, "0": 100} {
			var out, output bytes.Buffer
			code := cli.Run(t.Context(), append([]string{"--api", s.URL, "-o", "json", "-n", n}, verb...),
				cli.Streams{In: strings.NewReader(""), Out: &out, Err: &output})
			require.Zero(t, code, output.String())
			var items []any
			require.NoError(t, json.Unmarshal(out.Bytes(), &items))
			require.Len(t, items, want)
		}
	}
}

// TestMessagesAreShort checks that messages are short even if they quote long input.
func TestMessagesAreShort(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("k", 100_000)
	for _, c := range [][]string{
		{"job: web/devel/a\n" + long + ": x\n", "validate", "-"},
		{"job: " + long + "\n" + long + ": {" + long + ": 1}\n", "-o", "json", "validate", "-"},
		{"job: [" + long + "\n", "validate", "-"},
		{"job: " + strings.Repeat("a word ", 10_000) + "\n", "validate", "-"},
		{"", long}, {"", "job", "list", "--" + long}, {"", "validate", long}, {"", "pause", "web/prod/a", "--for", long},
		{"", "run", "list", long},
		{"", "history", "task", "list", "--from", long}, {"", "scale", "web/prod/a", strings.Repeat("1 ", 50_000)},
		{"", "run", "web/prod/a", "-p", long},
		{"", "render", "-", "--set", long},
	} {
		var out bytes.Buffer
		code := cli.Run(t.Context(), c[1:], cli.Streams{In: strings.NewReader(c[0]), Out: &out, Err: &out})
		require.NotZero(t, code)
		require.Less(t, out.Len(), 3500, "%.40q", c)
		require.NotZero(t, out.Len(), "%.40q", c)
	}
}
