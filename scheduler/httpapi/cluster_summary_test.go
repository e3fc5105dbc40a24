package httpapi_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// racks sets up four agents: one that runs everything, one that Mesos has lost contact with, one being
// drained, and one in no rack.
func (w *world) racks() {
	w.Helper()
	small := placement.Amounts{CPUs: 4000, Memory: 1024_000, Disk: 2048_000}
	rack := func(name string) placement.Attributes { return placement.Attributes{{Name: "rack", Value: name}} }
	w.deliver(core.Agents{Agents: []placement.Agent{
		{ID: "agent-1", Host: "host-1", URL: w.mesos.agent.URL, Active: true, Total: big, Attributes: rack("r1")},
		{ID: "agent-2", Host: "host-2", Total: small, Attributes: rack("r2")},
		{
			ID:         "agent-3",
			Host:       "host-3",
			Active:     true,
			Total:      small,
			Attributes: rack("r2"),
			Barred:     placement.BarredDeactivated,
		},
		{ID: "agent-4", Host: "host-4", Active: true, Total: small},
	}})
}

func TestSummary(t *testing.T) { bubble.Run(t, testSummary) }
func testSummary(t *testing.T) {
	w := begin(t)
	w.racks()
	w.put("web/prod/hello", service)
	w.put("web/prod/idle", batch)
	w.put("shop/prod/cart",
		`{"kind":"service","command":"./cart","instances":3,"resources":{"cpus":2,"memory":"128MiB","disk":"1GiB"}}`)
	w.awaitRunning("web/prod/hello", 2)
	w.awaitRunning("shop/prod/cart", 3)
	w.put("shop/prod/huge",
		`{"kind":"service","command":"./huge","instances":2,"resources":{"cpus":1024,"memory":"64MiB"}}`)
	w.put("web/prod/huge", `{"kind":"service","command":"./huge","resources":{"cpus":1024,"memory":"64MiB"}}`)

	var got *api.Summary
	w.eventually("it says why tasks wait, and all agents are known", func() bool {
		var err error
		got, err = w.Summary(ctx, "")
		require.NoError(t, err)
		return len(got.Waiting) == 1 && got.Waiting[0].Tasks == 3 && got.Agents.Total == 4 &&
			got.Resources.Used.CPUs > 6
	})
	require.Equal(t, api.AgentCounts{Total: 4, Inactive: 1, Barred: 1}, got.Agents)
	used := api.Resources{CPUs: 6.2, Memory: 512 * api.MiB, Disk: 3 * api.GiB}
	require.Equal(t, used, got.Resources.Used)
	require.InDelta(t, 1012, got.Resources.Total.CPUs, 0.001)
	require.InDelta(t, 1004-used.CPUs, got.Resources.Free.CPUs, 0.001, "without those that get no new tasks")

	require.Equal(t, "rack", got.By)
	require.Len(t, got.Places, 3)
	require.Equal(t, []string{"", "r1", "r2"}, []string{got.Places[0].Value, got.Places[1].Value, got.Places[2].Value})
	require.Equal(t, used, got.Places[1].Resources.Used)
	require.Equal(t, api.AgentCounts{Total: 2, Inactive: 1, Barred: 1}, got.Places[2].Agents)
	require.Equal(t, api.Resources{}, got.Places[2].Resources.Free)

	require.Equal(t, []api.Team{
		{
			Team:  "shop",
			Jobs:  2,
			Used:  api.Resources{CPUs: 6, Memory: 384 * api.MiB, Disk: 3 * api.GiB},
			Tasks: got.Teams[0].Tasks,
		},
		{Team: "web", Jobs: 3, Used: api.Resources{CPUs: 0.2, Memory: 128 * api.MiB}, Tasks: got.Teams[1].Tasks},
	}, got.Teams)
	require.Equal(t, 3, got.Teams[0].Tasks.Running)
	require.Equal(t, 2, got.Teams[0].Tasks.Pending)
	require.Equal(t, 5, got.Tasks.Running)
	require.Equal(t, 3, got.Tasks.Pending)
	require.Equal(t, 1, got.Jobs["idle"])
	total := 0
	for _, n := range got.Jobs {
		total += n
	}
	require.Equal(t, 5, total)

	require.Equal(t, got.Jobs["deploying"], got.Deploying)
	require.False(t, got.Deploys[0].CreatedAt.Before(got.Deploys[len(got.Deploys)-1].CreatedAt), "the newest first")
	require.NotNil(t, got.Deploys[0].Rollout)
	require.Contains(t, got.Waiting[0].Summary, "fits on none of 4 agents")
	require.Equal(t, 2, got.Waiting[0].Jobs)

	some, err := w.AgentPage(ctx, 3, "")
	require.NoError(t, err)
	require.Len(t, some.Items, 3)
	others, err := w.AgentPage(ctx, 3, some.Next)
	require.NoError(t, err)
	require.Len(t, others.Items, 1)
	require.Equal(t, "host-4", others.Items[0].Host)

	byHost, err := w.Summary(ctx, "host")
	require.NoError(t, err)
	require.Len(t, byHost.Places, 4)
	none, err := w.Summary(ctx, "colour")
	require.NoError(t, err)
	require.Empty(t, none.Places)
}

func TestSummary_HasWhatTheCallerMaySee(t *testing.T) {
	bubble.Run(t, testSummary_HasWhatTheCallerMaySee)
}
func testSummary_HasWhatTheCallerMaySee(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin, ours := w.token("admin", "*"), w.token("viewer", "web", "prod")
	for _, job := range []string{"web/prod/hello", "web/devel/hello", "shop/prod/hello"} {
		huge := strings.Replace(service, `"cpus":0.1`, `"cpus":1024`, 1)
		require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/"+job, huge, admin).status)
	}
	summary := func(header string) (got api.Summary) {
		require.NoError(t, json.Unmarshal([]byte(w.do("GET", "/v1/summary", "", header).body), &got))
		return got
	}
	w.eventually("all wait", func() bool { s := summary(admin); return len(s.Waiting) == 1 && s.Waiting[0].Tasks == 6 })
	got := summary(ours)
	require.Equal(t, []api.Team{{Team: "web", Jobs: 1, Tasks: api.Counts{Pending: 2}}}, got.Teams)
	require.Equal(t, 1, got.Deploying)
	require.Equal(t, "web/prod/hello", got.Deploys[0].Job)
	require.Equal(t, 2, got.Waiting[0].Tasks)
	require.Equal(t, 1, got.Agents.Total)
}

func TestSummary_OfAStandby(t *testing.T) { bubble.Run(t, testSummary_OfAStandby) }
func testSummary_OfAStandby(t *testing.T) {
	leader, standby, _ := beginPair(t)
	leader.put("web/prod/hello", service)
	standby.eventually("the leader says through it why tasks wait", func() bool {
		got, err := standby.Summary(ctx, "")
		require.NoError(t, err)
		return len(got.Waiting) == 1 && strings.Contains(got.Waiting[0].Summary, "not connected to a Mesos master")
	})

	leader.api.Close()
	got, err := standby.Summary(ctx, "")
	require.NoError(t, err)
	require.Contains(t, got.Note, "cannot be reached")
	require.Equal(t, map[string]int{"deploying": 1}, got.Jobs)
	require.Contains(t, got.Waiting[0].Summary, "cannot be reached")
}
