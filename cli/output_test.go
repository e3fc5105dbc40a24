package cli

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestChosenOutputs(t *testing.T) {
	all := &api.Outputs{Task: "t-1",
		Files: []api.Output{{Path: "junit.xml"}, {Path: "shots/a.png"}, {Path: "shots/b.txt"},
			{Path: "shots/big.png", Error: "it is too large"}, {Path: "x[1]"}}}
	for _, c := range []struct {
		names []string
		whole bool
		want  []string
		fails string
	}{
		{whole: true, want: []string{"junit.xml", "shots/a.png", "shots/b.txt", "x[1]"}},
		{names: []string{"shots/b.txt", "./junit.xml"}, want: []string{"shots/b.txt", "junit.xml"}},
		{names: []string{"shots/*.png"}, want: []string{"shots/a.png"}},
		{names: []string{"shots/"}, want: []string{"shots/a.png", "shots/b.txt"}},
		{names: []string{"shots/*.{png,txt}", "shots/a.png"}, want: []string{"shots/a.png", "shots/b.txt"}},
		{names: []string{"shots", "!./**/*.png"}, want: []string{"shots/b.txt"}},
		{names: []string{"!shots"}, whole: true, want: []string{"junit.xml", "x[1]"}},
		{names: []string{"!shots"}, fails: "has nothing to exclude from"},
		{names: []string{"x[1]"}, want: []string{"x[1]"}},
		{names: []string{"shots/big.png"}, fails: "was not uploaded: it is too large"},
		{names: []string{"junit.xml", "*.mp4"}, fails: "task t-1 has no output *.mp4"},
	} {
		files, err := outputSelection{c.names, c.whole}.apply(all.Files, "task t-1")
		if c.fails != "" {
			require.ErrorContains(t, err, c.fails)
			continue
		}
		require.NoError(t, err)
		var paths []string
		for _, f := range files {
			paths = append(paths, f.Path)
		}
		require.Equal(t, c.want, paths, c.names)
	}
}

func TestOutputs_DownloadContinuesAfterAFailure(t *testing.T) {
	var index api.Outputs
	for i := range maxDownloadErrors + 2 {
		index.Files = append(index.Files,
			api.Output{Path: fmt.Sprint(i), SHA256: fmt.Sprintf("%x", sha256.Sum256(nil))})
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.FormValue("path") {
		case "":
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(index)
		case "1":
		default:
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"status":404,"title":"Not Found","detail":"expired"}`)
		}
	}))
	defer server.Close()
	dir := t.TempDir()
	var out strings.Builder
	code := Run(t.Context(), []string{"output", "download", "t-1", "--all", "--to", dir, "--api", server.URL},
		Streams{In: strings.NewReader(""), Out: &out, Err: &out})
	require.NotZero(t, code)
	require.FileExists(t, filepath.Join(dir, "1"), out.String())
	require.Contains(t, out.String(), "2: expired")
	require.Contains(t, out.String(), "stopped after 10 failed downloads")
	require.NotContains(t, out.String(), "11: expired")
}

func TestOutputs_ControlCharactersInNames(t *testing.T) {
	const name = "a\x1b[31m\tb"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.FormValue("path") {
		case "":
			w.Header().Set("Content-Type", "application/json")
			file := api.Output{Path: name, SHA256: fmt.Sprintf("%x", sha256.Sum256(nil))}
			_ = json.NewEncoder(w).Encode(api.Outputs{Files: []api.Output{file}})
		case name:
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	dir := t.TempDir()
	for _, args := range [][]string{{"list"}, {"download", "--all", "--to", dir}} {
		var out strings.Builder
		code := Run(t.Context(), slices.Concat([]string{"output"}, args, []string{"t-1", "--api", server.URL}),
			Streams{In: strings.NewReader(""), Out: &out, Err: &out})
		require.Zero(t, code, out.String())
		require.NotContains(t, out.String(), "\x1b")
	}
	require.FileExists(t, filepath.Join(dir, name))
}

func TestOutputs_AllNamesSkippedFiles(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"files": [{"path": "latest", "error": "it is a link to a directory"}]}`)
	}))
	defer server.Close()
	var stderr strings.Builder
	require.Zero(t, Run(t.Context(), []string{"output", "download", "t-1", "--all", "--to", t.TempDir(), "--api", server.URL},
		Streams{In: strings.NewReader(""), Out: io.Discard, Err: &stderr}))
	require.Contains(t, stderr.String(), "not uploaded: latest (it is a link to a directory)")
}

func TestOutputs_OfARunThatWasCancelledBeforeItsRetry(t *testing.T) {
	now := time.Now()
	run := api.Run{Job: "ci/prod/test", ID: "r1", State: "cancelled", Attempts: 2, Task: "t-2", EndedAt: &now}
	failed := api.Task{ID: "t-1", Run: "r1", Attempt: 1, Host: "a1", EndedAt: &now, Outputs: 1}
	retry := api.Task{ID: "t-2", Run: "r1", Attempt: 2, EndedAt: &now}
	for name, kept := range map[string]struct{ live, past []api.Task }{
		"without history": {live: []api.Task{failed, retry}},
		"in history":      {past: []api.Task{retry, failed}},
	} {
		t.Run(name, func(t *testing.T) {
			responses := map[string]any{
				"GET /v1/jobs/ci/prod/test/runs/r1": run,
				"GET /v1/jobs/ci/prod/test/run-groups/events": []*api.RunGroup{
					{Runs: api.RunCounts{Total: 1, Cancelled: 1}, Ended: []api.Run{run}, EndedAt: &now},
				},
				"GET /v1/jobs/ci/prod/test/tasks": api.Page[api.Task]{Items: kept.live},
				"GET /v1/tasks/t-1/outputs":       api.Outputs{Task: "t-1", Files: []api.Output{{Path: "junit.xml"}}},
			}
			if kept.past != nil {
				responses["GET /v1/history/tasks"] = map[string]any{"items": kept.past}
			}
			r := newFakeAPI(t, responses)
			for _, command := range []string{"output list ci/prod/test/r1", "output list ci/prod/test --group g"} {
				code, out, errs := r.run(strings.Fields(command)...)
				require.Zero(t, code, errs)
				require.Contains(t, out, "junit.xml", command)
			}
		})
	}
}
