package cli

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestRunGroup_ExpiredRunsAreNotSuccesses(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		last api.RunCounts
		code int
		want string
	}{
		{api.RunCounts{Total: 3, Succeeded: 3}, 0, "All 3 runs of web/devel/hello in group b succeeded"},
		{api.RunCounts{Total: 3, Succeeded: 2, Failed: 1}, codeFailed, "1 of 3 runs of web/devel/hello did not"},
		{api.RunCounts{Total: 1, Succeeded: 1}, codeFailed, "the outcome of 2 of 3 runs of web/devel/hello is unknown"},
	} {
		now := time.Now()
		scheduler := newFakeAPI(t, map[string]any{"GET " + helloPath + "/run-groups/events": []*api.RunGroup{
			{Runs: api.RunCounts{Total: 3, Running: 3}, LiveOnly: true},
			{Runs: c.last, LiveOnly: true, CreatedAt: now, EndedAt: &now},
		}})
		code, out, errs := scheduler.run("run", "list", "web/devel/hello", "--group", "b", "--watch")
		require.Contains(t, out+errs, c.want)
		require.Equal(t, c.code, code)
	}
}

func TestRunGroup_StartingManyRunsPrintsEachWarningOnce(t *testing.T) {
	t.Parallel()
	now := time.Now()
	rows := file(t, "n\n"+strings.Repeat("1\n", api.MaxRunsPerCall+1))
	for _, args := range [][]string{{"run", "--each", rows}, {"rerun", "--group", "b"}} {
		scheduler := newFakeAPI(t, map[string]any{
			"POST " + helloPath + "/runs": &api.Written{Runs: []string{"new"}, Warnings: []string{"too large"}},
			"GET " + helloPath + "/run-groups/events": []*api.RunGroup{{
				Runs: api.RunCounts{Total: 1, Failed: 1}, Ended: []api.Run{{ID: "old", State: "failed"}}, EndedAt: &now,
			}},
		})
		code, _, errs := scheduler.run(append(args, "web/devel/hello")...)
		require.Equal(t, "warning: too large\n", errs, args[0])
		require.Zero(t, code)
	}
}

// After a failover, a scheduler's own history may lack runs that the last one had reported.
func TestRunGroup_RunsMissingFromHistoryAreNotSuccesses(t *testing.T) {
	t.Parallel()
	code, printed := watchGroup(t,
		&api.RunGroup{Runs: api.RunCounts{Total: 3, Running: 3}},
		&api.RunGroup{Runs: api.RunCounts{Total: 1, Succeeded: 1}})
	require.Contains(t, printed, "the outcome of 2 of 3 runs of web/devel/hello is unknown")
	require.Equal(t, codeFailed, code)
}

// watchGroup follows a group whose last state is that of its end.
func watchGroup(t *testing.T, states ...*api.RunGroup) (code int, printed string) {
	last := states[len(states)-1]
	last.CreatedAt = time.Now()
	last.EndedAt = &last.CreatedAt
	scheduler := newFakeAPI(t, map[string]any{"GET " + helloPath + "/run-groups/events": states})
	code, out, errs := scheduler.run("run", "list", "web/devel/hello", "--group", "b", "--watch")
	return code, out + errs
}

func TestRunGroup_ReportedSuccessesCountAfterTheyExpire(t *testing.T) {
	t.Parallel()
	code, printed := watchGroup(t,
		&api.RunGroup{Runs: api.RunCounts{Total: 2, Running: 1, Succeeded: 1},
			Ended: []api.Run{{ID: "early", State: "succeeded"}}},
		&api.RunGroup{Runs: api.RunCounts{Total: 1, Succeeded: 1}, Ended: []api.Run{{ID: "late", State: "succeeded"}}})
	require.Contains(t, printed, "All 2 runs of web/devel/hello in group b succeeded")
	require.Zero(t, code)
}

func TestRunGroup_RerunWaitsEvenIfItRepeatsNothing(t *testing.T) {
	t.Parallel()
	now := time.Now()
	running := &api.RunGroup{Runs: api.RunCounts{Total: 1, Running: 1}}
	ended := func(runs api.RunCounts, listed ...api.Run) *api.RunGroup {
		return &api.RunGroup{Runs: runs, Ended: listed, CreatedAt: now, EndedAt: &now}
	}
	failed := ended(api.RunCounts{Total: 1, Failed: 1}, api.Run{ID: "r", State: "failed"})
	succeeded := ended(api.RunCounts{Total: 1, Succeeded: 1}, api.Run{ID: "r", State: "succeeded"})
	expiredFailure := ended(api.RunCounts{Total: 1, Failed: 1})
	for _, c := range []struct {
		states []*api.RunGroup
		code   int
		want   string
	}{
		{[]*api.RunGroup{running, failed}, codeFailed, "1 of 1 run of web/devel/hello did not succeed"},
		{[]*api.RunGroup{running, succeeded}, 0, "All 1 run of web/devel/hello in group b succeeded"},
		{[]*api.RunGroup{expiredFailure}, codeFailed, "1 of 1 run of web/devel/hello did not succeed"},
		{[]*api.RunGroup{succeeded}, 0, "No run of web/devel/hello in group b has failed."},
	} {
		scheduler := newFakeAPI(t, map[string]any{
			"GET " + helloPath + "/run-groups":        api.Page[*api.RunGroup]{Items: c.states[:1]},
			"GET " + helloPath + "/run-groups/events": c.states,
		})
		code, out, errs := scheduler.run("rerun", "web/devel/hello", "--group", "b", "--wait")
		require.Contains(t, out+errs, c.want)
		require.Equal(t, c.code, code)
	}
}

func TestRunGroup_RerunDuringTheWatchReplacesTheFailure(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rerun string
		last  api.RunCounts
		code  int
		want  string
	}{
		{"succeeded", api.RunCounts{Total: 2, Succeeded: 2}, 0, "All 2 runs of web/devel/hello in group b succeeded"},
		{"failed", api.RunCounts{Total: 2, Succeeded: 1, Failed: 1}, codeFailed, "1 of 2 runs of web/devel/hello did"},
	} {
		code, printed := watchGroup(t,
			&api.RunGroup{Runs: api.RunCounts{Total: 2, Running: 1, Failed: 1},
				Ended: []api.Run{{ID: "flaky", State: "failed"}}},
			&api.RunGroup{Runs: c.last,
				Ended: []api.Run{{ID: "rerun", State: c.rerun, RerunOf: "flaky"}, {ID: "slow", State: "succeeded"}}})
		require.Contains(t, printed, c.want)
		require.Equal(t, c.code, code)
	}
}

func TestRunGroup_WhileHistoryIsDown(t *testing.T) { bubble.Run(t, testRunGroup_WhileHistoryIsDown) }
func testRunGroup_WhileHistoryIsDown(t *testing.T) {
	now := time.Now()
	ended := func(runs api.RunCounts, listed ...api.Run) []*api.RunGroup {
		return []*api.RunGroup{{Runs: runs, Ended: listed, LiveOnly: true, CreatedAt: now, EndedAt: &now}}
	}
	own := api.Run{ID: "own", State: "succeeded"}
	succeeded := ended(api.RunCounts{Total: 1, Succeeded: 1}, own)
	failed := ended(api.RunCounts{Total: 1, Failed: 1}, api.Run{ID: "own", State: "failed"})
	ownExpired := ended(api.RunCounts{Total: 1, Succeeded: 1}, api.Run{ID: "other", State: "succeeded"})
	withEarlier := ended(api.RunCounts{Total: 2, Succeeded: 1, Failed: 1}, api.Run{ID: "old", State: "failed"}, own)
	down := &api.Problem{Status: http.StatusServiceUnavailable, Type: "urn:perigee:history-unavailable",
		Detail: "the database is down"}
	const waits = "warning: waiting for the history"
	for name, c := range map[string]struct {
		group          string
		live, complete any
		want           string
		succeeds       bool
	}{
		"a new group":             {"", succeeded, down, "All 1 run", true},
		"its own run has expired": {"", ownExpired, down, waits, false},
		"a failure":               {"b", failed, down, "1 of 1 run of web/devel/hello did not succeed", false},
		"a name that may be old":  {"b", succeeded, down, waits, false},
		"history is back":         {"b", succeeded, withEarlier, "1 of 2 runs of web/devel/hello did not", false},
	} {
		scheduler := newFakeAPI(t, map[string]any{
			"POST " + helloPath + "/runs": &api.Written{Runs: []string{own.ID}},
			"GET " + helloPath + "/run-groups/events": func(r *http.Request) any {
				if r.URL.Query().Has("allow_live_only") {
					return c.live
				}
				return c.complete
			},
		})
		code, out, errs := scheduler.run("run", "web/devel/hello", "--each", file(t, "n\n1\n"), "--group="+c.group,
			"--wait", "--timeout", "1m")
		require.Contains(t, out+errs, c.want, name)
		require.Equal(t, c.succeeds, code == 0, name)
	}
}
