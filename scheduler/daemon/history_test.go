package daemon_test

import (
	"bufio"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/history/pgtest"
)

func withHistory(at string) func(*daemon.Options) {
	return func(o *daemon.Options) { o.Config.History.URL = at }
}

// load deploys the job whose runs the tests start.
func (p *process) load() {
	p.Helper()
	spec, err := api.DecodeSpec([]byte(
		`{"job":"etl/prod/load","kind":"batch","command":"./work","resources":{"cpus":0.1,"memory":"64MiB"}}`))
	require.NoError(p, err)
	_, err = p.PutJob(context.Background(), spec, client.PutOptions{})
	require.NoError(p, err)
}

// metricValue returns the value of one of the scheduler's metrics.
func (p *process) metricValue(name string) float64 {
	p.Helper()
	value, ok := p.lookUp(name)
	require.True(p, ok, "there is no metric %s", name)
	return value
}

func (p *process) lookUp(name string) (value float64, ok bool) {
	p.Helper()
	resp, err := http.Get(p.Base() + "/metrics")
	require.NoError(p, err)
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if value, ok := strings.CutPrefix(lines.Text(), name+" "); ok {
			n, err := strconv.ParseFloat(value, 64)
			require.NoError(p, err)
			return n, true
		}
	}
	return 0, false
}

func (p *process) history() *api.HistoryState {
	p.Helper()
	h, err := p.History(context.Background())
	require.NoError(p, err)
	return h
}

// requireStored waits until nothing is queued for the history, and requires that it contains each of these
// runs once, with its task and events.
func (p *process) requireStored(runs []string) {
	p.Helper()
	p.eventually("nothing waits for the history", func() bool {
		h := p.history()
		return h.Problem == "" && h.Waiting == 0 && p.metricValue("perigee_history_up") == 1
	})
	ctx := context.Background()
	list := func(page func(
		api.HistoryFilter,
	) (ids []string, next string, err error), f api.HistoryFilter) (all []string) {
		f.Job, f.Limit = "etl/prod/load", 100
		for {
			ids, next, err := page(f)
			require.NoError(p, err)
			all = append(all, ids...)
			f.Cursor = next
			if next == "" {
				return all
			}
		}
	}
	found := list(func(f api.HistoryFilter) (ids []string, next string, err error) {
		page, err := p.PastRuns(ctx, f)
		if err != nil {
			return nil, "", err
		}
		for _, r := range page.Items {
			ids = append(ids, r.ID)
		}
		return ids, page.Next, nil
	}, api.HistoryFilter{})
	require.ElementsMatch(p, runs, found, "each run once")
	ofTasks := list(func(f api.HistoryFilter) (runs []string, next string, err error) {
		page, err := p.PastTasks(ctx, f)
		if err != nil {
			return nil, "", err
		}
		for _, t := range page.Items {
			runs = append(runs, t.Run)
		}
		return runs, page.Next, nil
	}, api.HistoryFilter{})
	require.ElementsMatch(p, runs, ofTasks, "each run's task once")
	reported := list(func(f api.HistoryFilter) (runs []string, next string, err error) {
		page, err := p.PastEvents(ctx, f)
		if err != nil {
			return nil, "", err
		}
		for _, e := range page.Items {
			runs = append(runs, e.Data.Run)
		}
		return runs, page.Next, nil
	}, api.HistoryFilter{Types: []string{"run.succeeded"}})
	require.ElementsMatch(p, runs, reported, "each run's success once")
	require.Empty(p, p.history().Gaps)
	require.Zero(p, p.metricValue("perigee_history_lost_events"))
}

// After a restart, metrics still report when a cron last succeeded, also without standbys.
func TestHistory_LastSuccessOfCrons(t *testing.T) { bubble.Run(t, testHistory_LastSuccessOfCrons) }
func testHistory_LastSuccessOfCrons(t *testing.T) {
	s, dir := beginGroup(t, 0), t.TempDir()
	alone := func(o *daemon.Options) {
		o.Config.Journal.URL, o.Config.History.URL = "file://"+dir+"/journal", "sqlite://"+dir+"/history.db"
	}
	p := s.start(alone)
	_, err := p.PutJob(context.Background(),
		specOf(t, "etl/prod/load",
			`{"kind":"cron","schedule":{"cron":"0 3 1 1 *"},"command":"./work","resources":{"cpus":0.1,"memory":"64MiB"}}`), client.PutOptions{})
	require.NoError(t, err)
	runs := p.run(1)
	p.awaitSuccess(runs)
	run, err := p.Run(context.Background(), "etl/prod/load", runs[0])
	require.NoError(t, err)
	require.NoError(t, p.end())
	p = s.start(alone)
	p.eventually("the metric has the end of the run", func() bool {
		at, _ := p.lookUp(`perigee_job_last_success_timestamp_seconds{job="etl/prod/load",stage="prod",team="etl"}`)
		return at == float64(run.EndedAt.UnixMilli())/1000
	})
}

// When the disk of the history is full, the scheduler continues and reports the reason. It stores
// everything once there is space.
func TestHistory_FullDisk(t *testing.T) { bubble.Run(t, testHistory_FullDisk) }
func testHistory_FullDisk(t *testing.T) {
	disk := t.TempDir()
	testenv.RequireMounts(t)
	require.NoError(t, unix.Mount("tmpfs", disk, "tmpfs", 0, "size=16m"))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(disk, unix.MNT_DETACH)) })
	s := beginGroup(t, 0)
	p := s.start(withHistory("sqlite://" + filepath.Join(disk, "history.db")))
	p.load()
	all := p.run(20)
	p.awaitSuccess(all)
	p.requireStored(all)

	filler := filepath.Join(disk, "filler")
	f, err := os.Create(filler)
	require.NoError(t, err)
	for block := make([]byte, 4096); err == nil; {
		_, err = f.Write(block)
	}
	require.ErrorIs(t, err, unix.ENOSPC)
	require.NoError(t, f.Close())
	s.eventually("it says that the disk is full", func() bool {
		all = append(all, p.run(20)...)
		return strings.Contains(p.history().Problem, "full") && p.metricValue("perigee_history_up") == 0
	})
	more := p.run(20)
	p.awaitSuccess(more) // the scheduler continues
	all = append(all, more...)
	require.Positive(t, p.history().Waiting)
	require.Positive(t, p.metricValue("perigee_history_lag_entries"))
	require.Positive(t, p.metricValue("perigee_history_errors_total"))
	page, err := p.PastRuns(context.Background(), api.HistoryFilter{Limit: 5})
	require.NoError(t, err, "existing data is still reported")
	require.Len(t, page.Items, 5)
	require.NotEmpty(t, page.History.Problem, "and that some is not")

	require.NoError(t, os.Remove(filler))
	p.awaitSuccess(all)
	p.requireStored(all)
}

// Two schedulers share a PostgreSQL server, which is killed. When it is back, the other scheduler leads,
// and the history is complete.
func TestHistory_SharedPostgreSQLIsKilled(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "PostgreSQL")
	pg, err := pgtest.Start()
	testenv.Require(t, err)
	t.Cleanup(pg.Close)
	address, err := pg.Database()
	require.NoError(t, err)
	s := beginGroup(t, 0)
	first, second := s.start(withHistory(address)), s.start(withHistory(address))
	leader, standbys := s.leader(first, second)
	leader.load()
	all := leader.run(50)
	leader.awaitSuccess(all)
	leader.requireStored(all)
	standbys[0].requireStored(all)
	require.Positive(t, leader.metricValue("perigee_history_batches_total"))
	require.Zero(t, standbys[0].metricValue("perigee_history_batches_total"), "the leader alone writes")

	all = append(all, leader.run(50)...)
	pg.Kill()
	all = append(all, leader.run(50)...)
	leader.awaitSuccess(all)
	s.eventually("it reports that PostgreSQL is unavailable", func() bool {
		return leader.history().Problem != "" && leader.metricValue("perigee_history_up") == 0
	})
	_, err = leader.PastRuns(context.Background(), api.HistoryFilter{Limit: 5})
	require.Error(t, err, "unreadable data is not reported as empty")

	_, err = leader.StepDown(context.Background())
	require.NoError(t, err)
	next, _ := s.leader(first, second)
	require.NotSame(t, leader, next)
	all = append(all, next.run(50)...)
	require.NoError(t, pg.Restart())
	next.awaitSuccess(all)
	next.requireStored(all)
	leader.requireStored(all)
	require.Positive(t, next.metricValue("perigee_history_batches_total"))

	output := s.startupError(bubble.Timeout, withHistory(address), func(o *daemon.Options) {
		o.Config.Cluster, o.NewCluster = "other", true
		o.Config.Journal.URL += "-other"
	})
	require.Contains(t, output, `history.url: this is the history of the cluster "three", and this one is "other"`)
}
