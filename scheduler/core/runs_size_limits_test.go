package core

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
)

// startItems starts a workflow whose task load has items, and whose task sum needs it. It returns the workflow's run.
func startItems(t *testing.T, items, limit int) (*world, *run) {
	t.Helper()
	w := newWorld(t)
	w.load()
	w.do("lead")
	w.do(fmt.Sprintf(`put {"job":"a/prod/x","kind":"workflow","tasks":{"list":{"command":"list"},"load":{"each":{"from":"list.days"},"limit":%d,"command":"load"},`+
		`"sum":{"needs":["load"],"command":"sum"}}}`, limit))
	w.do("run a/prod/x")
	r := w.core.jobByKey["a/prod/x"].runs.first
	w.end("a/prod/x--list", []string{"FINISHED", `values={"days":"[` + strings.Repeat("1,", items-1) + `1]"}`})
	return w, r
}

// A task whose items write too much fails, instead of filling the journal and the scheduler's memory.
func TestItems_WriteTooMuchTogether(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 60_000)
	for name, c := range map[string]struct {
		items, limit int
		values       func(item int) flow.Values
		ends         int // how many items
		wantText     string
	}{
		"large values": {300, 0, func(int) flow.Values { return flow.Values{"rows": large} }, 280,
			"load failed: its items wrote more than 16 MiB of values together"},
		"with the last item": {280, 1, func(int) flow.Values { return flow.Values{"rows": large} }, 280,
			"load failed: its items wrote more than 16 MiB of values together"},
		"names of their own": {10_000, 1, func(item int) flow.Values {
			v := flow.Values{}
			for n := range 100 {
				v[fmt.Sprintf("rows_%d_%d", item, n)] = "1"
			}
			return v
		}, 6, "load failed: its items wrote values with 600 different names, and each name is a list of 10000 values"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, r := startItems(t, c.items, c.limit)
			for item := range c.ends {
				if item == c.ends-1 { // the next leader knows what was written before
					w.do("fail over")
					r = w.core.jobByKey["a/prod/x"].runs.first
					require.Empty(t, r.rec.Resolved)
				}
				w.end("a/prod/x--load", []string{"FINISHED", "values=" + string(c.values(item).Text())})
			}
			for _, left := range w.core.taskByID { // those that were launched are killed
				if left.live() {
					require.True(t, left.run.rec.IsStopping(), left.rec.Job)
					w.update([]string{left.rec.Id, "KILLED"})
				}
			}
			require.Equal(t, runFailed, r.rec.State)
			require.Contains(t, r.rec.Reason, c.wantText)
			require.Nil(t, w.core.jobByKey["a/prod/x--sum"].runs.first)
		})
	}
}

// The largest values reach later tasks whole, also after a failover.
func TestValues_ArriveWhole(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.load()
	w.do("lead")
	w.do(`put {"job":"a/prod/x","kind":"workflow","tasks":{"one":{"command":"one"},"two":{"needs":["one"],"command":"two"},` +
		`"three":{"needs":["two"],"parameters":{"n":{"from":"one.n"}},"command":"three"}}}`)
	w.do("run a/prod/x")
	largest := strings.Repeat("x", api.MaxValues-len(`{"n":""}`))
	w.end("a/prod/x--one", []string{"FINISHED", "values=" + string(flow.Values{"n": largest}.Text())})
	w.do("fail over")
	w.end("a/prod/x--two", []string{"FINISHED"})
	three := w.core.jobByKey["a/prod/x--three"].runs.first
	require.NotNil(t, three)
	require.Equal(t, largest, three.binding().all()["n"])
}

// Executors and history get a copy of the task's parameters for each item.
func TestItems_GetTooMuchTogether(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.load()
	w.do("lead")
	w.do(`put {"job":"a/prod/x","kind":"workflow","tasks":{"list":{"command":"list"},` +
		`"load":{"each":{"from":"list.days"},"parameters":{"all":{"from":"list.days"}},"command":"load"}}}`)
	w.do("run a/prod/x")
	r := w.core.jobByKey["a/prod/x"].runs.first
	w.end("a/prod/x--list", []string{"FINISHED", `values={"days":"[` + strings.Repeat("1,", 9999) + `1]"}`})
	require.Equal(t, runFailed, r.rec.State)
	require.Contains(t, r.rec.Reason, "load could not start: each of its 10000 items would get 19 KiB of parameters, "+
		"and together they may get 64 MiB")
}

// A record that is too large for the journal would end the leadership, and that of each successor if it comes from a
// task's report.
func TestRun_FitsIntoTheJournal(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.load()
	w.do("lead")
	declared, given, env := map[string]api.Parameter{}, map[string]string{}, map[string]string{}
	for n := range 100 {
		name := fmt.Sprintf("p%062d", n)
		declared[name], given[name], env[strings.ToUpper(name)] = api.Parameter{}, strings.Repeat("x", 4096),
			strings.Repeat("x", 4096)
	}
	text, err := json.Marshal(declared)
	require.NoError(t, err)
	w.do(`put {"job":"a/prod/x","kind":"batch","parameters":` + string(text) + `}`)
	var rejected *Error
	w.seen = func(r Ready) {
		for _, a := range r.Replies {
			rejected = a.Err
		}
	}
	w.request(StartRuns{Job: "a/prod/x", Runs: []NewRun{{Parameters: given}, {Parameters: given, Env: env}}})
	require.Equal(t, "runs[1]", rejected.Fields[0].Location)
	require.Contains(t, rejected.Fields[0].Message,
		"its parameters and variables have 812 KiB together, and at most 410 KiB are allowed")
	require.Nil(t, w.core.jobByKey["a/prod/x"].runs.first)

	w.request(StartRuns{Job: "a/prod/x", Runs: []NewRun{{Parameters: given}}})
	require.Nil(t, rejected)
	r := w.core.jobByKey["a/prod/x"].runs.first
	w.end("a/prod/x", []string{
		"FAILED", strings.Repeat("x", 2*maxMessage),
		`values={"n":"` + strings.Repeat("x", api.MaxValues-len(`{"n":""}`)) + `"}`,
	})
	require.Len(t, r.rec.Values, api.MaxValues)
	require.Less(t, proto.Size(r.rec), 490<<10)
}
