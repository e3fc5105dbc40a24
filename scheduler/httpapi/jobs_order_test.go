package httpapi_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// namesByPage reads a list of jobs in pages of one, and returns the last parts of their names.
func (w *world) namesByPage(f client.JobFilter) (names string) {
	w.Helper()
	f.Limit = 1
	for {
		page, err := w.Jobs(ctx, f)
		require.NoError(w, err)
		for _, j := range page.Items {
			_, _, name := api.JobKey(j.Job).Split()
			names += name
		}
		f.Cursor = page.Next
		if f.Cursor == "" {
			return names
		}
	}
}

// putFourJobs deploys b, d, a and c in that order. Then a run of c fails, and one of a succeeds.
func (w *world) putFourJobs() {
	for _, name := range []string{"b", "d", "a", "c"} {
		w.put("ci/prod/"+name, batch)
		bubble.Advance(time.Second)
	}
	w.runOnce("ci/prod/c", 1)
	bubble.Advance(time.Second)
	w.runOnce("ci/prod/a", 0)
}

func TestJobs_AreSortedAcrossPages(t *testing.T) { bubble.Run(t, testJobs_AreSortedAcrossPages) }
func testJobs_AreSortedAcrossPages(t *testing.T) {
	w := begin(t)
	w.putFourJobs()
	for order, want := range map[api.JobOrder][2]string{
		api.OrderName:    {"abcd", "dcba"},
		api.OrderHealth:  {"cbda", "abdc"},
		api.OrderDeploy:  {"cadb", "bdac"},
		api.OrderLastRun: {"acbd", "cabd"},
	} {
		require.Equal(t, want[0], w.namesByPage(client.JobFilter{Sort: order}), order)
		require.Equal(t, want[1], w.namesByPage(client.JobFilter{Sort: order, Reverse: true}), order)
	}
	require.Equal(t, "db", w.namesByPage(client.JobFilter{Sort: api.OrderDeploy, Health: api.HealthIdle}))
	for _, health := range api.JobHealths() {
		_, err := w.Jobs(ctx, client.JobFilter{Health: health})
		require.NoError(t, err, health)
	}
}

func TestJobs_CursorOutlivesItsJob(t *testing.T) { bubble.Run(t, testJobs_CursorOutlivesItsJob) }
func testJobs_CursorOutlivesItsJob(t *testing.T) {
	w := begin(t)
	w.putFourJobs()
	first, err := w.Jobs(ctx, client.JobFilter{Sort: api.OrderDeploy, Limit: 2})
	require.NoError(t, err)
	_, err = w.RemoveJob(ctx, first.Items[1].Job, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, "db", w.namesByPage(client.JobFilter{Sort: api.OrderDeploy, Cursor: first.Next}))
	for _, query := range []string{"sort=health&", ""} {
		problem := w.do("GET", "/v1/jobs?"+query+"cursor="+first.Next, "").problem(http.StatusUnprocessableEntity)
		require.Contains(t, problem.Error(), "belongs to another order")
	}
}

func TestJobs_RecentRunsIncludeHistory(t *testing.T) {
	bubble.Run(t, testJobs_RecentRunsIncludeHistory)
}
func testJobs_RecentRunsIncludeHistory(t *testing.T) {
	const job = "ci/prod/test"
	cfg := core.Config{History: true, FinishedFor: time.Minute.Milliseconds()}
	w := beginWithConfig(t, new(memory.Storage), cfg, withHistory)
	states := func() (initials string) {
		page, err := w.Jobs(ctx, client.JobFilter{RecentRuns: true})
		require.NoError(t, err)
		require.False(t, page.Items[0].RecentRuns.Incomplete)
		for _, r := range page.Items[0].RecentRuns.Runs {
			initials += r.State[:1]
		}
		return initials
	}
	w.runAndRemove(job)
	bubble.Advance(time.Second)
	w.put(job, batch)
	require.Empty(t, states(), "the removed job's run is not this job's")
	w.runOnce(job, 1)
	w.runOnce(job, 0)
	w.awaitHistory()
	require.Equal(t, "sf", states())
	bubble.Advance(2 * time.Minute)
	require.Empty(t, read[api.Page[api.Run]](w, "/v1/jobs/"+job+"/runs").Items, "only history has them")
	require.Equal(t, "sf", states())
	for range 9 {
		w.runOnce(job, 1)
	}
	require.Equal(t, "fffffffffs", states())
}

func TestSummary_OfOneTeam(t *testing.T) { bubble.Run(t, testSummary_OfOneTeam) }
func testSummary_OfOneTeam(t *testing.T) {
	w := begin(t)
	for _, job := range []string{"ci/prod/test", "cinema/prod/test"} {
		w.put(job, batch)
		w.runOnce(job, 1)
	}
	s, err := w.TeamSummary(ctx, "ci")
	require.NoError(t, err)
	require.Len(t, s.ImpactCounts, 1)
	require.Equal(t, 1, s.ImpactCounts[0].Total)
	require.Equal(t, map[api.JobHealth]int{api.HealthFailedRun: 1}, s.Health)
	require.Len(t, s.Attention, 1)
	require.Equal(t, "ci/prod/test", s.Attention[0].Job)
}
