package httpapi_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
	"github.com/perigee-sched/perigee/ui"
)

// failingHistory cannot be read while it is down.
type failingHistory struct {
	httpapi.History
	isDown *atomic.Bool
}

var errHistoryDown = errors.New("the database is down")

func (h failingHistory) Runs(ctx context.Context, f api.HistoryFilter) ([]*record.Run, string, error) {
	if h.isDown.Load() {
		return nil, "", errHistoryDown
	}
	return h.History.Runs(ctx, f)
}

func (h failingHistory) FindRun(ctx context.Context, job, id string) (*record.Run, error) {
	if h.isDown.Load() {
		return nil, errHistoryDown
	}
	return h.History.FindRun(ctx, job, id)
}

// racingScheduler holds each write until its rivals have arrived, so that all were prepared from the same view.
type racingScheduler struct {
	httpapi.Scheduler
	rivals *atomic.Pointer[sync.WaitGroup] // nil while there is no race
}

func (s racingScheduler) Do(ctx context.Context, r core.Request) (core.Result, *engine.View, error) {
	if rivals := s.rivals.Load(); rivals != nil {
		rivals.Done()
		rivals.Wait()
	}
	return s.Scheduler.Do(ctx, r)
}

const playJob, playGroup = "ci/prod/test", "build/7"

// groupPlay plays a group of runs in a scheduler that keeps two finished runs. Its model is the state of each piece of
// work, which the parameter n identifies.
type groupPlay struct {
	*world
	rng         *rand.Rand
	historyPath string // "" without a history
	isDown      atomic.Bool
	rivals      atomic.Pointer[sync.WaitGroup]
	states      []string // by n: "" while it has an unfinished run
	runs        []string // by n: the ID of its last run
}

func (p *groupPlay) lead(t testing.TB, storage *memory.Storage) {
	cfg := core.Config{FinishedKeep: 2, History: p.historyPath != ""}
	p.world = beginWithConfig(t, storage, cfg, func(w *world) {
		w.options.Scheduler = racingScheduler{w.options.Scheduler, &p.rivals}
		if cfg.History {
			withHistoryAt(w, p.historyPath)
			w.options.History = failingHistory{w.options.History, &p.isDown}
		}
	})
}

func (p *groupPlay) failOver() {
	if p.historyPath != "" {
		p.awaitHistory()
		p.closeHistory()
	}
	p.stop()
	p.lead(p.TB, p.storage)
}

// endRun ends the unfinished run of some work, if it has one.
func (p *groupPlay) endRun(n int) {
	if p.states[n] != "" {
		return
	}
	p.states[n] = []string{"succeeded", "succeeded", "failed", "cancelled"}[p.rng.IntN(4)]
	switch p.states[n] {
	case "succeeded":
		p.end(p.taskOf(playJob, p.runs[n]), 0)
	case "failed":
		p.end(p.taskOf(playJob, p.runs[n]), 1)
	default:
		_, err := p.CancelRun(ctx, playJob, p.runs[n], client.WriteOptions{})
		require.NoError(p, err)
	}
	if p.historyPath != "" {
		p.awaitHistory()
	}
}

// rerunTwice lets two people repeat the group's failures at the same time.
func (p *groupPlay) rerunTwice() {
	var live, expired []int
	for n, state := range p.states {
		switch {
		case state == "" || state == "succeeded":
		case p.engine.View().Run(playJob, p.runs[n]) != nil:
			live = append(live, n)
		default:
			expired = append(expired, n)
		}
	}
	want, wantExpired := append(live, expired...), 0
	isRefused := len(expired) > 0 && p.isDown.Load()
	switch {
	case isRefused:
		want = nil
	case p.historyPath == "":
		want, wantExpired = live, len(expired)
	}
	var started [2][]string
	var people, rivals sync.WaitGroup
	rivals.Add(len(started))
	p.rivals.Store(&rivals)
	for i := range started {
		people.Go(func() {
			body := fmt.Sprintf(`{"group":%q}`, playGroup)
			if isRefused {
				assert.Equal(p, 503, p.do("POST", "/v1/jobs/"+playJob+"/run-groups/rerun", body).status)
				return
			}
			result, err := p.RerunGroup(ctx, playJob, api.RerunGroup{Group: playGroup}, client.WriteOptions{})
			if assert.NoError(p, err) {
				started[i] = result.Runs
				assert.Equal(p, wantExpired, result.Expired)
			}
		})
	}
	people.Wait()
	p.rivals.Store(nil)
	var got []int
	for _, id := range append(started[0], started[1]...) {
		run := p.engine.View().Run(playJob, id)
		n, err := strconv.Atoi(run.Parameters["n"])
		require.NoError(p, err)
		require.Equal(p, p.runs[n], run.RerunOf)
		got, p.states[n], p.runs[n] = append(got, n), "", id
	}
	require.ElementsMatch(p, want, got, "each failure is repeated once")
}

func (p *groupPlay) wantCounts() (want api.RunCounts) {
	counters := map[string]*int{"": &want.Running, "succeeded": &want.Succeeded, "failed": &want.Failed,
		"cancelled": &want.Cancelled}
	for _, state := range p.states {
		*counters[state]++
	}
	want.Total = len(p.states)
	return want
}

// requireCounts compares the API's counts with the model.
func (p *groupPlay) requireCounts() {
	g, err := p.RunGroup(ctx, playJob, playGroup)
	require.NoError(p, err)
	require.Equal(p, p.wantCounts(), g.Runs)
	require.Len(p, g.Failures, g.Runs.Failed)
	all, err := p.RunGroups(ctx, playJob)
	require.NoError(p, err)
	require.Equal(p, g.Runs, all.Items[0].Runs)
}

// requireResult compares what each client says about the ended group with the model.
func (p *groupPlay) requireResult() {
	want := p.wantCounts()
	var last *api.RunGroup
	var err error
	for last, err = range p.FollowRunGroup(ctx, playJob, playGroup) {
		require.NoError(p, err)
	}
	require.Equal(p, want, last.Runs, "the stream")

	var out bytes.Buffer
	code := cli.Run(ctx, []string{"run", "list", playJob, "--group", playGroup, "--watch"},
		cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out, Environ: []string{"PERIGEE_API=" + p.url}})
	if unsuccessful := want.Total - want.Succeeded; unsuccessful > 0 {
		require.Contains(p, out.String(), fmt.Sprintf("%d of %d runs of %s did not", unsuccessful, want.Total, playJob))
		require.Equal(p, 1, code)
	} else {
		require.Contains(p, out.String(), fmt.Sprintf("All %d runs", want.Total))
		require.Zero(p, code)
	}

	site, err := ui.New(ui.Options{API: p.server.Handler(), Role: p.server.RoleOf, Log: slog.New(slog.DiscardHandler),
		Secret: func() []byte { return []byte("hush") }, Loaded: func(context.Context) error { return nil }})
	require.NoError(p, err)
	page := httptest.NewRecorder()
	address := p.url + "/ui/jobs/" + playJob + "/runs?group=" + url.QueryEscape(playGroup)
	site.ServeHTTP(page, httptest.NewRequest("GET", address, nil))
	summary := fmt.Sprintf("%d of %[1]d finished", want.Total)
	if want.Failed > 0 {
		summary += fmt.Sprintf(", %d failed", want.Failed)
	}
	if want.Cancelled > 0 {
		summary += fmt.Sprintf(", %d cancelled", want.Cancelled)
	}
	require.Contains(p, page.Body.String(), summary+"</span>", "the web interface")

	job, err := p.Job(ctx, playJob)
	require.NoError(p, err)
	require.Equal(p, want.Succeeded == want.Total, job.Status == "succeeded", "the job's status is %s", job.Status)
}

func TestRunGroup_EveryClientReportsTheSameResult(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) { playGroupOfRuns(t, seed) })
		})
	}
}

func playGroupOfRuns(t *testing.T, seed uint64) {
	const size = 6
	p := &groupPlay{rng: rand.New(rand.NewPCG(seed, 1)), states: make([]string, size)}
	if seed%4 != 0 {
		p.historyPath = filepath.Join(t.TempDir(), "history.db")
	}
	p.lead(t, new(memory.Storage))
	p.put(playJob, batch)
	var runs []api.NewRun
	for n := range size {
		runs = append(runs, api.NewRun{Group: playGroup, Retries: new(0),
			Parameters: map[string]string{"n": fmt.Sprint(n)}})
	}
	started, err := p.StartRuns(ctx, playJob, runs, client.WriteOptions{})
	require.NoError(t, err)
	p.runs = started.Runs
	for range 60 {
		p.awaitRunning(playJob, p.wantCounts().Running)
		p.requireCounts()
		if p.wantCounts().Running == 0 {
			p.requireResult()
		}
		switch p.rng.IntN(12) {
		case 0:
			p.failOver()
		case 1:
			p.isDown.Store(p.historyPath != "" && !p.isDown.Load())
		case 2, 3:
			p.rerunTwice()
		default:
			p.endRun(p.rng.IntN(size))
		}
	}
	for n := range size {
		p.awaitRunning(playJob, p.wantCounts().Running)
		p.endRun(n)
	}
	p.requireResult()
}
