package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

func TestRunGroup_StartingManyRunsPrintsEachWarningOnce(t *testing.T) {
	t.Parallel()
	rows := file(t, "n\n"+strings.Repeat("1\n", api.MaxRunsPerCall+1))
	runs, warnings := []string{"new"}, []string{"too large"}
	for _, args := range [][]string{{"run", "--each", rows}, {"rerun", "--group", "b"}} {
		scheduler := newFakeAPI(t, map[string]any{
			"POST " + helloPath + "/runs":             &api.Written{Runs: runs, Warnings: warnings},
			"POST " + helloPath + "/run-groups/rerun": &api.GroupRerun{Runs: runs, Warnings: warnings},
		})
		code, _, errs := scheduler.run(append(args, "web/devel/hello")...)
		require.Equal(t, "warning: too large\n", errs, args[0])
		require.Zero(t, code)
	}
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

func TestRunGroup_RerunWaitsEvenIfItRepeatsNothing(t *testing.T) {
	t.Parallel()
	now := time.Now()
	running := &api.RunGroup{Runs: api.RunCounts{Total: 1, Running: 1}}
	ended := func(runs api.RunCounts, listed ...api.Run) *api.RunGroup {
		return &api.RunGroup{Group: "b", Runs: runs, Ended: listed, CreatedAt: now, EndedAt: &now}
	}
	failed := ended(api.RunCounts{Total: 1, Failed: 1}, api.Run{ID: "r", State: "failed"})
	succeeded := ended(api.RunCounts{Total: 1, Succeeded: 1}, api.Run{ID: "r", State: "succeeded"})
	expiredFailure := ended(api.RunCounts{Total: 1, Failed: 1})
	for _, c := range []struct {
		states []*api.RunGroup
		code   int
		want   string
	}{
		{[]*api.RunGroup{running, failed}, exit.Failed, "1 of 1 run of web/devel/hello did not succeed"},
		{[]*api.RunGroup{running, succeeded}, 0, "All 1 run of web/devel/hello in group b succeeded"},
		{[]*api.RunGroup{expiredFailure}, exit.Failed, "1 of 1 run of web/devel/hello did not succeed"},
		{[]*api.RunGroup{succeeded}, 0, "No run of web/devel/hello in group b has failed."},
	} {
		scheduler := newFakeAPI(t, map[string]any{
			"POST " + helloPath + "/run-groups/rerun": &api.GroupRerun{},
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
		{"failed", api.RunCounts{Total: 2, Succeeded: 1, Failed: 1}, exit.Failed, "1 of 2 runs of web/devel/hello did"},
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

func TestRunGroup_RerunNamesWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	failed := api.Page[api.RunGroup]{Items: []api.RunGroup{{Group: "b", Runs: api.RunCounts{Total: 3, Failed: 3}}}}
	for _, c := range []struct {
		result api.GroupRerun
		code   int
		want   string
	}{
		{api.GroupRerun{Expired: 3}, exit.Failed,
			"3 runs of web/devel/hello in group b did not succeed, and cannot be"},
		{api.GroupRerun{Runs: []string{"new"}, Expired: 2}, exit.Failed, "Started 1 run"},
		{api.GroupRerun{OutputsLost: 3}, 0, "add --lost-outputs"},
	} {
		scheduler := newFakeAPI(t, map[string]any{
			"POST " + helloPath + "/run-groups/rerun": &c.result, "GET " + helloPath + "/run-groups": failed,
		})
		code, out, errs := scheduler.run("rerun", "web/devel/hello", "--group", "b")
		require.Contains(t, out+errs, c.want)
		require.NotContains(t, out, "has failed")
		require.Equal(t, c.code, code)
	}
}
