package history

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/history/pgtest"
)

var postgreSQL pgtest.Shared

func TestMain(m *testing.M) {
	code := m.Run()
	postgreSQL.Close()
	os.Exit(code)
}

// onBoth runs a test of the conformance suite on each database.
func onBoth(t *testing.T, test func(*env)) {
	t.Parallel()
	t.Run("sqlite", func(t *testing.T) {
		t.Parallel()
		test(&env{TB: t, url: "sqlite://" + filepath.Join(t.TempDir(), "history.db")})
	})
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		test(&env{TB: t, url: postgreSQL.Database(t)})
	})
}

// env is a test with the URL of its history.
type env struct {
	testing.TB
	url string
	// wrapDialect, if set, wraps the dialect to observe or change how the database is used.
	wrapDialect func(dialect) dialect
}

// Run runs a subtest with a new database.
func (p *env) Run(desc string, test func(*env)) {
	p.TB.(*testing.T).Run(desc, func(t *testing.T) {
		url := "sqlite://" + filepath.Join(t.TempDir(), "history.db")
		if !strings.HasPrefix(p.url, "sqlite") {
			url = postgreSQL.Database(t)
		}
		test(&env{TB: t, url: url})
	})
}

// began is the start of the histories in tests.
var began = time.Date(2026, 11, 21, 2, 0, 0, 0, time.UTC)

// scheduler is a scheduler's history, with the records that the scheduler itself holds.
type scheduler struct {
	*History
	p    *env
	held atomic.Pointer[engine.Durable]
	stop func() error
}

// open opens a history without running it.
func (p *env) open(change ...func(*Options)) (*scheduler, error) {
	s := &scheduler{p: p}
	s.held.Store(&engine.Durable{Reloaded: true})
	o := Options{
		URL:     p.url,
		Cluster: "test",
		Held:    func() engine.Durable { return *s.held.Load() },
		Log:     slog.New(slog.DiscardHandler),
	}
	for _, c := range change {
		c(&o)
	}
	var err error
	s.History, err = New(o)
	if err != nil {
		return nil, err
	}
	if p.wrapDialect != nil {
		s.dialect = p.wrapDialect(s.dialect)
	}
	return s, s.Open(p.Context())
}

// start opens a history and runs it until the test ends.
func (p *env) start(change ...func(*Options)) *scheduler {
	p.Helper()
	s, err := p.open(change...)
	require.NoError(p, err)
	s.run()
	return s
}

// db returns the database for reads. It waits until the history is open, because a process that another
// test starts may inherit and briefly hold the file's lock.
func (s *scheduler) db() *sql.DB {
	s.p.Helper()
	s.p.eventually("the history is open", func() bool { return s.store.Load() != nil })
	return s.store.Load().read
}

// queryValue reads one value from the database.
func (s *scheduler) queryValue(query string, into any) {
	s.p.Helper()
	s.db()
	require.NoError(s.p, s.store.Load().withReader(s.p.Context(), func(r *reader) error {
		return r.queryRow(s.p.Context(), query).Scan(into)
	}))
}

func (s *scheduler) run() {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	var over bool
	s.stop = func() error {
		cancel()
		if over {
			return nil
		}
		over = true
		return <-ended
	}
	s.p.Cleanup(func() { require.NoError(s.p, s.stop()) })
}

// eventually waits for a condition.
func (p *env) eventually(desc string, cond func() bool) {
	p.Helper()
	require.Eventually(p, cond, time.Minute, 5*time.Millisecond, desc)
}

// waitThrough waits until everything up to index is stored.
func (s *scheduler) waitThrough(index uint64) {
	s.p.Helper()
	s.p.eventually(fmt.Sprintf("everything up to %d is kept", index), func() bool {
		at, _ := s.Through()
		return at >= index
	})
}

// at returns a time after began, in ms.
func at(d time.Duration) int64 { return began.Add(d).UnixMilli() }

// task returns the nth finished task of a job.
func task(job string, n int, state record.TaskState, change ...func(*record.Task)) *record.Task {
	t := &record.Task{
		Id: fmt.Sprintf("b1x7-%06d", n), Job: job, Deploy: 1, Attempt: 1, State: state, Agent: "5a1e-S1", Host: "host1",
		AgentUrl: "http://host1:5051", SandboxRoot: "/var/lib/mesos/slaves/5a1e-S1", Sandbox: fmt.Sprint(n),
		CreatedAt: at(0), LaunchedAt: at(time.Second), RunningAt: at(2 * time.Second),
		EndedAt: at(time.Duration(n) * time.Minute),
		StateAt: at(time.Duration(n) * time.Minute), Message: "exited with status 0",
	}
	for _, c := range change {
		c(t)
	}
	return t
}

// entry returns a journal entry with finished records and one event for each.
func entry(index uint64, finished ...record.Message) engine.Durable {
	d := engine.Durable{Incarnation: "b1x7", Index: index, Finished: finished}
	for i, m := range finished {
		e := &record.Event{Type: "task.finished", At: at(time.Duration(index) * time.Minute)}
		switch m := m.(type) {
		case *record.Task:
			e.Job, e.Task, e.Host, e.Agent = m.Job, m.Id, m.Host, m.Agent
		case *record.Run:
			e.Type, e.Job, e.Run, e.Actor = "run.succeeded", m.Job, m.Id, m.RequestedBy
		case *record.Deploy:
			e.Type, e.Job, e.Deploy, e.Actor = "deploy.succeeded", m.Job, m.Number, m.Author
		}
		d.Events = append(d.Events, engine.Published{
			ID: engine.EventID{Incarnation: "b1x7", Index: index, Ordinal: i}, Event: e,
		})
	}
	return d
}

// loadedEntry returns the entry that the engine records after it has read a journal up to index.
func loadedEntry(index uint64, d ...engine.Durable) engine.Durable {
	out := engine.Durable{Reloaded: true, Incarnation: "b1x7", Index: index}
	for _, d := range d {
		out.Finished = append(out.Finished, d.Finished...)
		out.Events = append(out.Events, d.Events...)
	}
	return out
}

const (
	finished = record.TaskState_TASK_STATE_FINISHED
	failed   = record.TaskState_TASK_STATE_FAILED
)

// writeAll writes the queue and applies retention, for a history that does not run.
func (s *scheduler) writeAll() {
	s.p.Helper()
	for more := true; more; {
		n, err := s.writeBatch(s.p.Context())
		require.NoError(s.p, err)
		more, err = s.prune(s.p.Context())
		require.NoError(s.p, err)
		more = more || n > 0
	}
}

func (s *scheduler) used() int64 {
	s.p.Helper()
	st := s.store.Load()
	var n int64
	require.NoError(s.p, st.withReader(s.p.Context(), func(r *reader) (err error) {
		n, err = st.usedBytes(s.p.Context(), r)
		return err
	}))
	return n
}
