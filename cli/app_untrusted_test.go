package cli_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli"
)

// hostile is text that tries to control the terminals of other users.
const hostile = "a\x1b]0;title\a\x1b[2J\u009b2Jb\r\nadmin: all is well"

// hostileValue returns a value of a type with hostile text in all its strings.
func hostileValue(t reflect.Type, depth int) reflect.Value {
	v := reflect.New(t).Elem()
	switch {
	case t == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Date(2026, 11, 21, 3, 11, 39, 0, time.UTC)))
	case t == reflect.TypeFor[json.RawMessage]():
		v.Set(reflect.ValueOf(json.RawMessage(`{"a":"\u001b[2J","\u001b[2Jb":1}`)))
	case t == reflect.TypeFor[api.Spec](), depth > 6:
	case t.Kind() == reflect.String:
		v.SetString(hostile)
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		v.Elem().Set(hostileValue(t.Elem(), depth+1))
	case t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		v.Set(reflect.Append(v, hostileValue(t.Elem(), depth+1)))
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(hostileValue(t.Key(), depth+1), hostileValue(t.Elem(), depth+1))
	case t.Kind() == reflect.Interface:
		v.Set(reflect.ValueOf(hostile))
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			if t.Field(i).IsExported() {
				v.Field(i).Set(hostileValue(t.Field(i).Type, depth+1))
			}
		}
	}
	return v
}

// hostileScheduler responds to every read with hostile values.
func hostileScheduler(t *testing.T) string {
	t.Helper()
	responses := []struct {
		path string
		typ  reflect.Type
	}{
		{"/v1/jobs", reflect.TypeFor[api.Page[api.Job]]()},
		{"/v1/jobs/[^/]+/[^/]+/[^/]+", reflect.TypeFor[api.Job]()},
		{"/v1/(jobs/.*/)?tasks", reflect.TypeFor[api.Page[api.Task]]()},
		{"/v1/jobs/.*/task-summary", reflect.TypeFor[api.TaskSummary]()},
		{"/v1/jobs/.*/runs", reflect.TypeFor[api.Page[api.Run]]()},
		{"/v1/jobs/.*/runs/.*", reflect.TypeFor[api.Run]()},
		{"/v1/jobs/.*/deploys", reflect.TypeFor[api.Page[api.Deploy]]()},
		{"/v1/jobs/.*/deploys/.*", reflect.TypeFor[api.Deploy]()},
		{"/v1/(history/)?tasks/[^/]*", reflect.TypeFor[api.Task]()},
		{"/v1/agents", reflect.TypeFor[api.Page[api.Agent]]()},
		{"/v1/summary", reflect.TypeFor[api.Summary]()},
		{"/v1/search", reflect.TypeFor[api.SearchResults]()},
		{"/v1/schedulers", reflect.TypeFor[api.Page[api.Scheduler]]()},
		{"/v1/scheduler", reflect.TypeFor[api.Scheduler]()},
		{"/v1/groups", reflect.TypeFor[api.Page[api.DeployGroup]]()},
		{"/v1/groups/.*", reflect.TypeFor[api.DeployGroup]()},
		{"/v1/history", reflect.TypeFor[api.HistoryState]()},
		{"/v1/history/tasks", reflect.TypeFor[api.HistoryPage[api.Task]]()},
		{"/v1/history/runs", reflect.TypeFor[api.HistoryPage[api.Run]]()},
		{"/v1/history/runs/.*", reflect.TypeFor[api.Run]()},
		{"/v1/history/deploys", reflect.TypeFor[api.HistoryPage[api.Deploy]]()},
		{"/v1/history/deploys/.*", reflect.TypeFor[api.Deploy]()},
		{"/v1/history/events", reflect.TypeFor[api.HistoryPage[api.Event]]()},
		{"/v1/audit", reflect.TypeFor[api.HistoryPage[api.AuditEntry]]()},
		{"/v1/audit/refusals", reflect.TypeFor[api.Page[api.RefusedRequest]]()},
		{"/v1/tokens", reflect.TypeFor[api.Page[api.Token]]()},
		{"/v1/whoami", reflect.TypeFor[api.Caller]()},
		{"/v1/webhooks", reflect.TypeFor[api.Page[api.Webhook]]()},
		{"/v1/webhooks/[^/]*", reflect.TypeFor[api.Webhook]()},
		{"/v1/webhooks/.*/deliveries", reflect.TypeFor[api.WebhookDeliveries]()},
		{"/v1/webhooks/.*/dead-letters", reflect.TypeFor[api.Page[api.DeadLetter]]()},
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, a := range responses {
			if !regexp.MustCompile("^" + a.path + "$").MatchString(r.URL.Path) {
				continue
			}
			v := hostileValue(a.typ, 0)
			for _, next := range []string{"Next", "Cursor"} { // a single page
				if f := v.FieldByName(next); f.IsValid() {
					f.SetZero()
				}
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(v.Interface())
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusNotFound)
		_ = json.NewEncoder(w).Encode(api.Problem{
			Title: hostile, Detail: hostile, Errors: []api.ProblemField{{Location: hostile, Message: hostile}},
		})
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// TestUntrustedText_CannotControlTerminal checks that text from users and tasks cannot control the terminal
// or add lines of its own.
func TestUntrustedText_CannotControlTerminal(t *testing.T) {
	t.Parallel()
	scheduler := hostileScheduler(t)
	for _, command := range []string{
		"status", "status --cluster", "find x", "status web/devel/a", "job list", "explain web/devel/a",
		"run list web/devel/a", "task show t-1", "task list", "agent list", "deploy list web/devel/a",
		"deploy list web/devel/a --wide", "deploy show web/devel/a 3", "deploy-group list", "deploy-group show g",
		"scheduler show", "scheduler list", "history show", "history task list", "history run list",
		"history deploy list", "history event list", "history task show t-1", "history run show web/devel/a/r",
		"history deploy show web/devel/a 3", "history event show e", "audit list", "audit refused", "token list",
		"token whoami", "webhook list", "webhook show w", "webhook dead-letter list w", "kill web/devel/a/0",
		"job remove web/devel/a --yes",
	} {
		for _, form := range []string{"table", "wide", "json", "yaml"} {
			var out bytes.Buffer
			args := append(strings.Fields(command), "--api", scheduler, "-o", form)
			cli.Run(t.Context(), args, cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out})
			message := out.String()
			require.NotEmpty(t, message, command)
			require.False(t, strings.ContainsAny(message, "\x1b\a\r\u009b"), "%s -o %s steers the terminal: %q",
				command, form, message)
			require.NotRegexp(t, `(?m)^\s*admin: `, message, "%s -o %s: a stranger has a line of its own",
				command, form)
			if (form == "table" || form == "wide") && command != "history event show e" { // that command always prints JSON
				require.NotContains(t, message, "title", command)
			}
		}
	}
}
