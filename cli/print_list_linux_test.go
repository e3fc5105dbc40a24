package cli_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// listArguments has the arguments of each command that lists, by its path.
var listArguments = map[string]string{
	"run list": "a/b/c", "deploy list": "a/b/c", "workflow grid": "a/b/c", "workflow gaps": "a/b/c",
	"workflow items": "a/b/c/20260104T000000Z t", "webhook dead-letter list": "w", "find": "x", "top": "--once",
	"output list": "t-1",
}

// unpagedLists are the commands that read a stream or a file.
var unpagedLists = []string{"event list", "endpoint list", "context list"}

// listCommands returns the paths of all commands that list something, from the generated reference.
func listCommands(t *testing.T) (paths []string) {
	reference, err := os.ReadFile("../docs/reference/cli.md")
	require.NoError(t, err)
	heading := regexp.MustCompile(`(?m)^#+ perigee (.* (?:list|items|grid|gaps|refused)|find|top|queue)$`)
	for _, match := range heading.FindAllStringSubmatch(string(reference), -1) {
		if !slices.Contains(unpagedLists, match[1]) {
			paths = append(paths, match[1])
		}
	}
	require.Greater(t, len(paths), 30)
	return paths
}

// pagedRoutes returns a pattern for the paths of the operations that take a cursor, according to a real scheduler.
func pagedRoutes(t *testing.T) *regexp.Regexp {
	var description struct {
		Paths map[string]struct {
			Get struct{ Parameters []struct{ Name string } }
		}
	}
	resp, err := http.Get(begin(t).Base() + "/openapi.json")
	require.NoError(t, err)
	defer resp.Body.Close()
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&description))
	var routes []string
	for path, item := range description.Paths {
		if slices.Contains(item.Get.Parameters, struct{ Name string }{"cursor"}) {
			routes = append(routes, regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "[^/]+"))
		}
	}
	require.Greater(t, len(routes), 10)
	return regexp.MustCompile("^(" + strings.Join(routes, "|") + ")$")
}

// TestLists_AdmitTheirEnd runs every list against a scheduler that has more than its first response. The command must
// read on, or say so.
func TestLists_AdmitTheirEnd(t *testing.T) { bubble.Run(t, testListsAdmitTheirEnd) }
func testListsAdmitTheirEnd(t *testing.T) {
	paged := pagedRoutes(t)
	var hasMore atomic.Bool
	server := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := map[string]any{"job": "a/b/c", "kind": "workflow", "id": "r"}
		switch {
		case paged.MatchString(r.URL.Path):
			response["items"] = slices.Repeat([]any{map[string]any{"job": "a/b/c", "id": "r"}}, 30)
			hasMore.Store(r.URL.Query().Get("cursor") == "")
			if hasMore.Load() {
				response["next"] = "second"
			}
		case slices.Contains([]string{"/v1/search", "/v1/usage", "/v1/queue"}, r.URL.Path):
			response["more"] = true
			hasMore.Store(true)
		}
		w.Header().Set("Content-Type", "application/json")
		assert.NoError(t, json.NewEncoder(w).Encode(response))
	}))
	t.Cleanup(server.Close)
	for _, path := range listCommands(t) {
		for _, format := range []string{"table", "json", "yaml"} {
			hasMore.Store(false)
			args := append(strings.Fields(path+" "+listArguments[path]), "--api", server.URL, "-o", format)
			var out, errs bytes.Buffer
			code := cli.Run(t.Context(), args, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &errs})
			assert.Zero(t, code, "%v: %s", args, &errs)
			assert.Equal(t, hasMore.Load(), strings.Contains(errs.String(), "note: there are"), "%v: %s", args, &errs)
			assert.NotContains(t, out.String(), "note:", "%v", args)
		}
	}
}

const batchJob = "job: JOB\nkind: batch\ncommand: ./load\nresources: {cpus: 0.1, memory: 64MiB}\n"

func TestLists_CountWhatTheyLeaveOut(t *testing.T) { bubble.Run(t, testListsCountWhatTheyLeaveOut) }
func testListsCountWhatTheyLeaveOut(t *testing.T) {
	const job = "shop/test/load"
	w := begin(t)
	w.must("deploy", w.jobFile("load", batchJob))
	w.must("run", job, "--count", "25", "--group", "build")
	bubble.Eventually(t, "all runs start", func() bool { return w.job(job).Tasks.Running == 25 })
	for flags, want := range map[string]struct {
		runs int
		note string
	}{
		"":      {20, "note: there are 5 more: `-n -1` lists all\n"},
		"-n 24": {24, "note: there is 1 more: `-n -1` lists all\n"},
		"-n 25": {25, ""},
		"-n -1": {25, ""},
	} {
		r := w.run(strings.Fields("run list -o json --group build " + job + " " + flags)...)
		var runs []api.Run
		require.NoError(t, json.Unmarshal([]byte(r.stdout), &runs), r.stderr)
		require.Len(t, runs, want.runs)
		require.Equal(t, want.note, r.stderr)
	}

	r := w.run("event", "list", job, "--type", "task.running", "-n", "3", "-o", "json")
	require.Equal(t, 3, strings.Count(r.stdout, "\n"))
	require.Equal(t, "note: there are 22 more: `-n -1` lists all\n", r.stderr)
	all := w.must("event", "list", job, "--type", "task.running", "-n", "-1", "-o", "json")
	require.Equal(t, 25, strings.Count(all, "\n"))
	require.True(t, strings.HasSuffix(all, r.stdout), "the newest")
	time.Sleep(time.Minute) // in fake time
	require.Empty(t, w.must("event", "list", "--type", "task.running", "--since", "30s"))
	require.Equal(t, all, w.must("event", "list", "--type", "task.running", "--since", "1h", "-o", "json"))
}

func TestDeployList_PointsToTheHistory(t *testing.T) { bubble.Run(t, testDeployListPointsToTheHistory) }
func testDeployListPointsToTheHistory(t *testing.T) {
	const deploys = 70
	w := begin(t)
	for i := range deploys {
		w.must("deploy", w.jobFile("load", strings.Replace(batchJob, "./load", fmt.Sprint("./load ", i), 1)))
	}
	r := w.run("deploy", "list", "shop/test/load", "-n", "400")
	listed := strings.Count(r.stdout, "\n") - 1
	require.Less(t, listed, deploys)
	require.Contains(t, r.stderr, fmt.Sprintf("there are %d more: `perigee history deploy list", deploys-listed))
}

func TestStatus_SummarizesABacklog(t *testing.T) { bubble.Run(t, testStatusSummarizesABacklog) }
func testStatusSummarizesABacklog(t *testing.T) {
	const job = "shop/test/load"
	w := begin(t)
	w.must("deploy", w.jobFile("load", strings.Replace(batchJob, "cpus: 0.1", "cpus: 40", 1)))
	w.must("run", job, "--count", "502")
	bubble.Eventually(t, "two runs start", func() bool {
		j := w.job(job)
		return j.Tasks.Running == 2 && len(j.Pending) > 0
	})

	text := w.must("status", job)
	require.LessOrEqual(t, strings.Count(text, "\n"), 22, text)
	require.Contains(t, text, "2 running, 500 pending")
	require.Contains(t, text, "and 497 more: `perigee task list shop/test/load`")
	require.Regexp(t, `NOTE\n.* running .*\n.* running .*\n.* pending `, text)
	require.Greater(t, strings.Count(w.must("status", job, "-o", "wide"), "\n"), 502)

	r := w.run("status", job, "-o", "json")
	var status struct{ Tasks []api.Task }
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &status))
	require.Len(t, status.Tasks, 502, "a script acts on all")
	require.Contains(t, w.must("explain", job), "500 tasks of deploy 1 are pending")
}
