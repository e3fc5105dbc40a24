package httpapi_test

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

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
	require.Equal(t, api.RunCounts{Total: 3, Succeeded: 3}, state.Runs, "while history lags")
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

func TestRunGroup_CountsExpiredRunsWithoutHistory(t *testing.T) {
	bubble.Run(t, testRunGroup_CountsExpiredRunsWithoutHistory)
}
func testRunGroup_CountsExpiredRunsWithoutHistory(t *testing.T) {
	g := followExpiringGroup(t, false)
	g.succeed()
	state := g.next()
	require.Equal(t, api.RunCounts{Total: 3, Succeeded: 3}, state.Runs)
	require.Len(t, state.Ended, 1)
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
	listed := 0
	for g, err := range w.FollowRunGroup(soon, job, "b") {
		require.NoError(t, err)
		listed += len(g.Ended)
	}
	require.Equal(t, runs, listed)
}

func TestRunGroup_IsRevivedFromHistory(t *testing.T) {
	bubble.Run(t, testRunGroup_IsRevivedFromHistory)
}
func testRunGroup_IsRevivedFromHistory(t *testing.T) {
	const job = "ci/prod/test"
	var isDown atomic.Bool
	path := filepath.Join(t.TempDir(), "history.db")
	withFailingHistory := func(w *world) {
		withHistoryAt(w, path)
		w.options.History = failingHistory{w.options.History, &isDown}
	}
	w := begin(t, withFailingHistory)
	w.put(job, batch)
	first := w.finishRun(job, api.NewRun{Group: "b"}, 1)
	w.finishRun(job, api.NewRun{Group: "b"}, 1)
	w.finishRun(job, api.NewRun{Group: "b"}, 0)
	w = w.withRunGroup(job, "b", nil, withFailingHistory)
	w.requireRunCounts(job, "b", api.RunCounts{Total: 3, Succeeded: 1, Failed: 2})

	isDown.Store(true)
	for _, path := range []string{"/run-groups?group=b", "/run-groups/events?group=b"} {
		p := w.do("GET", "/v1/jobs/"+job+path, "").problem(http.StatusServiceUnavailable)
		require.Equal(t, "urn:perigee:history-unavailable", p.Type, path)
	}
	isDown.Store(false)
	w.finishRun(job, api.NewRun{RerunOf: first}, 0)
	isDown.Store(true)
	w.requireRunCounts(job, "b", api.RunCounts{Total: 3, Succeeded: 2, Failed: 1})
}

func TestRunGroup_FromBeforeAnUpgradeIsCountedWithHistory(t *testing.T) {
	bubble.Run(t, testRunGroup_FromBeforeAnUpgradeIsCountedWithHistory)
}
func testRunGroup_FromBeforeAnUpgradeIsCountedWithHistory(t *testing.T) {
	const job = "ci/prod/test"
	path := filepath.Join(t.TempDir(), "history.db")
	withSameHistory := func(w *world) { withHistoryAt(w, path) }
	w := beginWithConfig(t, new(memory.Storage), core.Config{FinishedKeep: 1, History: true}, withSameHistory)
	w.put(job, batch)
	w.finishRun(job, api.NewRun{Group: "b"}, 1)
	last := w.finishRun(job, api.NewRun{Group: "b"}, 0)
	createdAt := w.engine.View().Run(job, last).CreatedAt
	migrated := &record.RunGroup{Job: job, Name: "b", Total: 1, Succeeded: 1, Partial: true, CreatedAt: createdAt,
		EndedAt: createdAt}
	w = w.withRunGroup(job, "b", migrated, withSameHistory)

	want := api.RunCounts{Total: 2, Succeeded: 1, Failed: 1}
	w.requireRunCounts(job, "b", want)
	for g, err := range w.FollowRunGroup(ctx, job, "b") {
		require.NoError(t, err)
		require.Equal(t, want, g.Runs)
	}
	for _, count := range []int{1, 0} {
		started, err := w.repeatFailures(job, api.RerunGroup{Group: "b"})
		require.NoError(t, err)
		require.Len(t, started, count)
	}
}

// withRunGroup restarts a world with another record of a group, or with nil as after its expiry.
func (w *world) withRunGroup(job, group string, rec *record.RunGroup, change ...func(*world)) *world {
	w.Helper()
	entry := &record.Entry{Deletes: []string{record.RunGroupKey(job, group)}}
	if rec != nil {
		value, err := proto.Marshal(rec)
		require.NoError(w, err)
		entry = &record.Entry{Puts: []*record.Put{{Key: record.RunGroupKey(job, group), Value: value}}}
	}
	w.engine.View().UnrepairedRuns(job, group, func(u *record.UnrepairedRun) bool {
		entry.Deletes = append(entry.Deletes, record.UnrepairedKey(job, group, u.Id))
		return true
	})
	w.stop()
	w.closeHistory()
	j := w.storage.Open()
	at, err := j.Lead(w.Context(), nopApplier{})
	require.NoError(w, err)
	entry.Index, entry.Epoch = at.Index, at.Epoch
	require.NoError(w, j.Append(w.Context(), []*record.Entry{entry}))
	require.NoError(w, j.Close())
	return beginOn(w.TB, w.storage, change...)
}
