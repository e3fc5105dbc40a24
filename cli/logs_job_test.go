package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// TestLogs_FollowAJobOutlivesSchedulers checks that after the connection is lost, each task's log
// continues where it left off, and the log of a finished task is not read again.
func TestLogs_FollowAJobOutlivesSchedulers(t *testing.T) {
	t.Parallel()
	text := func(s string, whole bool) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, s)
			w.(http.Flusher).Flush()
			if !whole {
				panic(http.ErrAbortHandler)
			}
		}
	}
	line := func(task string, instance, place int, text string) string {
		return fmt.Sprintf(
			`{"time":"2026-11-21T12:00:00Z","task":%q,"instance":%d,"stream":"stdout","place":"%d","line":%q}`+"\n",
			task, instance, place, text)
	}
	content := &handlerSequence{responses: []http.HandlerFunc{
		text(line("t-0", 0, 4, "one")+"\n"+line("t-1", 1, 4, "two")+
			`{"time":"2026-11-21T12:00:01Z","task":"t-0","instance":0,"note":"task t-0 ended: killed","ended":true,"place":"","line":""}`+"\n"+
			`{"time":"2026-11-21T12:00:02Z","task":"t-2","instance":0,"note":"task t-2 started on a1","place":"","line":""}`+"\n"+`{"time":"2026`, false),
		text(line("t-1", 1, 8, "three"), true)}}
	mux := http.NewServeMux()
	mux.Handle(helloPath+"/log", content)
	mux.HandleFunc(helloPath, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"job":"web/devel/hello","kind":"service","instances":2}`)
	})
	mux.HandleFunc(helloPath+"/tasks", func(w http.ResponseWriter, _ *http.Request) {
		var tasks []string
		for n := range 2 {
			tasks = append(tasks,
				fmt.Sprintf(`{"id":"t-%d","job":"web/devel/hello","instance":%[1]d,"state":"running","host":"a1","created_at":"2026-11-21T11:00:00Z","running_at":"2026-11-21T11:00:00Z"}`, n))
		}
		io.WriteString(w, `{"items":[`+strings.Join(tasks, ",")+`]}`)
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	var out, errs bytes.Buffer
	code := Run(t.Context(), []string{"logs", "-f", "-n", "7", "web/devel/hello"},
		Streams{In: strings.NewReader(""), Out: &out, Err: &errs, Environ: []string{"PERIGEE_API=" + s.URL}})
	require.Zero(t, code, errs.String())
	require.Equal(t, "0 │ one\n1 │ two\n1 │ three\n", out.String())
	require.Equal(t, "web/devel/hello/0: task t-0 ended: killed\nweb/devel/hello/0: task t-2 started on a1\n",
		errs.String())
	var after []string
	for _, requested := range content.requests {
		q, err := url.ParseQuery(requested)
		require.NoError(t, err)
		after = append(after, q.Get("after")+" "+q.Get("from"))
	}
	require.Equal(t, []string{
		"t-0:stderr:-7,t-0:stdout:-7,t-1:stderr:-7,t-1:stdout:-7 2026-11-21T11:00:00.001Z",
		"t-1:stderr:-7,t-1:stdout:4,t-2:stderr:0,t-2:stdout:0 2026-11-21T12:00:01.001Z",
	}, after)
}

// TestLogs_FollowAnInstance checks that the scheduler merges the tasks of an instance, and that only its lines and
// problems are shown.
func TestLogs_FollowAnInstance(t *testing.T) {
	t.Parallel()
	n, began := 0, time.Date(2026, 11, 21, 11, 0, 0, 0, time.UTC)
	r := newFakeAPI(t, map[string]any{
		"GET " + helloPath + "/tasks": api.Page[api.Task]{
			Items: []api.Task{
				{
					ID:        "t-0",
					Job:       "web/devel/hello",
					Instance:  &n,
					State:     "running",
					Host:      "a1",
					CreatedAt: began,
					RunningAt: &began,
				},
			},
		},
		"GET " + helloPath + "/log": `{"task":"t-0","instance":0,"stream":"stdout","place":"4","line":"one"}
{"time":"2026-11-21T12:00:01Z","task":"t-0","instance":0,"lifecycle":true,"note":"task t-0 ended: killed","ended":true}
{"time":"2026-11-21T12:00:02Z","task":"t-1","instance":0,"lifecycle":true,"note":"task t-1 started on a1"}
{"time":"2026-11-21T12:00:02Z","task":"t-1","instance":0,"note":"a1 does not answer: what its tasks wrote is missing here"}
{"task":"t-1","instance":0,"stream":"stdout","place":"4","line":"two"}
`})
	code, out, errs := r.run("logs", "-f", "web/devel/hello/0")
	require.Zero(t, code, errs)
	require.Equal(t, "one\ntwo\n", out)
	require.Equal(t, "web/devel/hello/0: a1 does not answer: what its tasks wrote is missing here\n", errs)
	require.Contains(t, r.requests[len(r.requests)-1], "instance=0&")
}

func TestLogs_SearchSaysThatItsLimitWasReached(t *testing.T) {
	t.Parallel()
	const line = `{"task":"t-1","instance":0,"stream":"stdout","line":"timeout","place":"1"}` + "\n"
	r := newFakeAPI(t, map[string]any{
		"GET " + helloPath: api.Job{Kind: api.KindService}, "GET " + helloPath + "/log": line + line,
	})
	for limit, isReached := range map[string]bool{"2": true, "3": false, "-1": false} {
		code, out, errs := r.run("logs", "web/devel/hello", "--grep", "timeout", "-n", limit, "-o", "json")
		require.Zero(t, code, errs)
		require.Equal(t, 2, strings.Count(out, "timeout"))
		require.Equal(t, isReached, strings.Contains(errs, "these are the last 2, and `-n -1` lists all"), errs)
	}
}
