package httpapi_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

// stallingScheduler withholds new views from the API while it is locked.
type stallingScheduler struct {
	httpapi.Scheduler
	sync.Mutex
}

func (s *stallingScheduler) View() *engine.View {
	s.Lock()
	defer s.Unlock()
	return s.Scheduler.View()
}

func (s *stallingScheduler) WaitIndex(ctx context.Context, index uint64) (*engine.View, error) {
	_, err := s.Scheduler.WaitIndex(ctx, index)
	return s.View(), err
}

// expiringGroup is the stream of a group of three runs, in a scheduler that keeps one finished run.
type expiringGroup struct {
	*world
	scheduler stallingScheduler
	tasks     []api.Task
	pull      func() (*api.RunGroup, error, bool)
}

func followExpiringGroup(t *testing.T, history bool) *expiringGroup {
	const job = "ci/prod/test"
	g := new(expiringGroup)
	g.world = beginWithConfig(t, new(memory.Storage), core.Config{FinishedKeep: 1, History: history}, func(w *world) {
		g.scheduler.Scheduler, w.options.Scheduler = w.engine, &g.scheduler
		if history {
			withHistory(w)
		}
	})
	g.put(job, batch)
	_, err := g.StartRuns(ctx, job, []api.NewRun{{Group: "b"}, {Group: "b"}, {Group: "b"}}, client.WriteOptions{})
	require.NoError(t, err)
	g.tasks = g.awaitRunning(job, 3)
	soon, cancel := context.WithTimeout(ctx, timeout)
	t.Cleanup(cancel)
	pull, stop := iter.Pull2(g.FollowRunGroup(soon, job, "b"))
	t.Cleanup(stop)
	g.pull = pull
	require.Equal(t, api.RunCounts{Total: 3, Running: 3}, g.next().Runs)
	return g
}

func (g *expiringGroup) next() *api.RunGroup {
	state, err, ok := g.pull()
	require.NoError(g, err)
	require.True(g, ok, "the stream has ended")
	return state
}

// succeed lets all runs succeed between two polls of the stream.
func (g *expiringGroup) succeed() {
	g.scheduler.Lock()
	defer g.scheduler.Unlock()
	for _, task := range g.tasks {
		g.end(task.ID, 0)
	}
}

func TestRunGroup_ReadsExpiredRunsFromHistory(t *testing.T) {
	bubble.Run(t, testRunGroup_ReadsExpiredRunsFromHistory)
}
func testRunGroup_ReadsExpiredRunsFromHistory(t *testing.T) {
	g := followExpiringGroup(t, true)
	resume := g.shelf.pause()
	g.succeed()
	state := g.next()
	require.Equal(t, api.RunCounts{Total: 3, Waiting: 2, Succeeded: 1}, state.Runs, "while history lags")
	resume()
	ended := state.Ended
	for state.EndedAt == nil {
		state = g.next()
		ended = append(ended, state.Ended...)
	}
	require.Equal(t, api.RunCounts{Total: 3, Succeeded: 3}, state.Runs)
	require.Len(t, ended, 3)
	require.False(t, state.LiveOnly)
}

func TestRunGroup_LeavesOutExpiredRunsWithoutHistory(t *testing.T) {
	bubble.Run(t, testRunGroup_LeavesOutExpiredRunsWithoutHistory)
}
func testRunGroup_LeavesOutExpiredRunsWithoutHistory(t *testing.T) {
	g := followExpiringGroup(t, false)
	g.succeed()
	state := g.next()
	require.Equal(t, api.RunCounts{Total: 1, Succeeded: 1}, state.Runs)
	require.True(t, state.LiveOnly)
	require.NotNil(t, state.EndedAt)
}

func TestRunGroup_CountsLiveRunsThatAreOlderThanThoseInHistory(t *testing.T) {
	bubble.Run(t, testRunGroup_CountsLiveRunsThatAreOlderThanThoseInHistory)
}
func testRunGroup_CountsLiveRunsThatAreOlderThanThoseInHistory(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t, withHistory)
	w.put(job, batch)
	_, err := w.StartRuns(ctx, job, []api.NewRun{{Group: "b"}, {Group: "another"}}, client.WriteOptions{})
	require.NoError(t, err)
	w.awaitRunning(job, 2)

	bubble.Advance(2 * time.Minute)
	later, err := w.StartRuns(ctx, job, []api.NewRun{{Group: "b"}}, client.WriteOptions{})
	require.NoError(t, err)
	w.awaitRunning(job, 3)
	w.end(w.taskOf(job, later.Runs[0]), 0)
	w.awaitHistory()

	group, err := w.RunGroup(ctx, job, "b")
	require.NoError(t, err)
	require.Equal(t, api.RunCounts{Total: 2, Running: 1, Succeeded: 1}, group.Runs)
	require.Nil(t, group.EndedAt)
}

// Together, the runs exceed the size of an event that clients accept.
func TestRunGroup_StreamsRunsWithLargeParameters(t *testing.T) {
	bubble.Run(t, testRunGroup_StreamsRunsWithLargeParameters)
}
func testRunGroup_StreamsRunsWithLargeParameters(t *testing.T) {
	const job, runs = "ci/prod/test", 450
	var parameters []string
	for i := range 10 {
		parameters = append(parameters, fmt.Sprintf(`"p%d":{"default":%q}`, i, strings.Repeat("x", 4000)))
	}
	w := begin(t)
	w.mesos.hold(true)
	w.put(job, strings.Replace(batch, `"parameters":{`, `"parameters":{`+strings.Join(parameters, ",")+",", 1))
	_, err := w.StartRuns(ctx, job, slices.Repeat([]api.NewRun{{Group: "b"}}, runs), client.WriteOptions{})
	require.NoError(t, err)
	_, err = w.CancelRuns(ctx, job, api.CancelRuns{Group: "b"}, client.WriteOptions{})
	require.NoError(t, err)

	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	cancelled, err := w.UnsuccessfulRuns(soon, job, "b")
	require.NoError(t, err)
	require.Equal(t, runs, len(cancelled))
}

// unreadableHistory fails to list runs.
type unreadableHistory struct{ httpapi.History }

func (unreadableHistory) Runs(context.Context, api.HistoryFilter) ([]*record.Run, string, error) {
	return nil, "", errors.New("the database is down")
}

func TestRunGroup_StreamsLiveRunsOnRequestWhileHistoryIsDown(t *testing.T) {
	bubble.Run(t, testRunGroup_StreamsLiveRunsOnRequestWhileHistoryIsDown)
}
func testRunGroup_StreamsLiveRunsOnRequestWhileHistoryIsDown(t *testing.T) {
	const job = "ci/prod/test"
	w := begin(t, withHistory, func(w *world) { w.options.History = unreadableHistory{w.options.History} })
	w.put(job, batch)
	started, err := w.StartRuns(ctx, job, []api.NewRun{{Group: "b"}}, client.WriteOptions{})
	require.NoError(t, err)
	w.awaitRunning(job, 1)
	w.end(w.taskOf(job, started.Runs[0]), 0)

	soon, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last *api.RunGroup
	for last, err = range w.FollowLiveRunGroup(soon, job, "b") {
		require.NoError(t, err)
	}
	require.Equal(t, api.RunCounts{Total: 1, Succeeded: 1}, last.Runs)
	require.True(t, last.LiveOnly)

	for _, query := range []string{"group=b", "group=expired&allow_live_only=true"} {
		p := w.do("GET", "/v1/jobs/"+job+"/run-groups/events?"+query, "").problem(http.StatusServiceUnavailable)
		require.Equal(t, "urn:perigee:history-unavailable", p.Type, query)
	}
}
