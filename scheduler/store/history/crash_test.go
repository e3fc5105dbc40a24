package history

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/history/pgtest"
)

// startServer starts a PostgreSQL server for this test alone.
func startServer(t *testing.T) (*pgtest.Server, *env) {
	t.Helper()
	s, err := pgtest.Start()
	testenv.Require(t, err)
	t.Cleanup(s.Close)
	address, err := s.Database()
	require.NoError(t, err)
	return s, &env{TB: t, url: address}
}

// pair returns an entry in which two tasks of one job ended.
func pair(index uint64) engine.Durable {
	n := 2 * int(index)
	return entry(index, task("web/prod/shop", n, finished),
		task("web/prod/shop", n+1, failed, withMessage("of a crash")))
}

// requireEachOnce checks that the history has all pairs from first to last exactly once.
func (s *scheduler) requireEachOnce(first, last uint64) {
	s.p.Helper()
	var tasks, events []string
	for i := first; i <= last; i++ {
		for n := range 2 {
			tasks = append(tasks, fmt.Sprintf("b1x7-%06d", 2*int(i)+n))
			events = append(events, fmt.Sprintf("%d-%d", i, n))
		}
	}
	var found []string
	f := api.HistoryFilter{Limit: 500}
	for {
		page, next, err := s.Tasks(s.p.Context(), f)
		require.NoError(s.p, err)
		for _, t := range page {
			found = append(found, t.Id)
		}
		f.Cursor = next
		if next == "" {
			break
		}
	}
	slices.Sort(found) // ElementsMatch takes quadratic time
	require.Equal(s.p, tasks, found)
	require.Equal(s.p, strings.Join(events, " "), s.readInOrder(engine.EventID{}, 1000))
	require.Equal(s.p, len(tasks), s.countRows("tasks"))
	state := s.State(s.p.Context())
	require.EqualValues(s.p, len(tasks), state.Rows["tasks"], "as counted")
	require.Empty(s.p, state.Gaps)
}

// hookedDialect calls onPut after each insert of rows.
type hookedDialect struct {
	dialect
	onPut func(rows int)
}

func (d hookedDialect) insertRows(b *batch, k kind, rows []row) error {
	err := d.dialect.insertRows(b, k, rows)
	if err == nil {
		d.onPut(len(rows))
	}
	return err
}

// PostgreSQL is killed halfway through a batch.
func TestPostgreSQLKilledWithinABatch(t *testing.T) {
	t.Parallel()
	pg, p := startServer(t)
	var puts atomic.Int64
	killed := make(chan struct{})
	p.wrapDialect = func(d dialect) dialect {
		return hookedDialect{d, func(int) {
			if puts.Add(1) == 4 { // of 8
				pg.Kill()
				close(killed)
			}
		}}
	}
	s, err := p.open()
	require.NoError(t, err)
	s.Record(loadedEntry(1))
	for i := range uint64(400) {
		s.Record(pair(i + 2))
	}
	s.run()
	<-killed
	p.eventually("it knows", func() bool { return !s.Stats().Up })
	require.NotEmpty(t, s.State(t.Context()).Problem)
	require.Equal(t, 800*2, s.Stats().Waiting)
	through, _ := s.Through()
	require.LessOrEqual(t, through, uint64(1), "nothing of the batch counts as kept")
	_, _, err = s.Tasks(t.Context(), api.HistoryFilter{Limit: 1})
	require.ErrorIs(t, err, ErrUnavailable)
	s.Record(pair(402)) // the scheduler keeps working

	require.NoError(t, pg.Restart())
	s.waitThrough(402)
	s.requireEachOnce(2, 402)
	p.eventually("it says that all is well", func() bool { return s.State(t.Context()).Problem == "" })
	require.Positive(t, s.Stats().Errors)
}

// hookedConn is a connection to PostgreSQL that reports commits.
type hookedConn struct {
	net.Conn
	beforeCommit func()      // called before a COMMIT is sent
	afterCommit  func() bool // called when its response arrives; true drops the response
	commit       atomic.Bool
}

func (w *hookedConn) Write(data []byte) (int, error) {
	if bytes.Contains(data, []byte("COMMIT\x00")) {
		w.beforeCommit()
		w.commit.Store(true)
	}
	return w.Conn.Write(data)
}

func (w *hookedConn) Read(data []byte) (int, error) {
	n, err := w.Conn.Read(data)
	if err == nil && w.commit.Swap(false) && w.afterCommit() {
		return 0, io.ErrUnexpectedEOF
	}
	return n, err
}

// PostgreSQL is killed around a commit: just before COMMIT is sent, or after the commit but before the response
// arrives, so that the outcome is unknown.
func TestPostgreSQLKilledAtACommit(t *testing.T) {
	t.Parallel()
	for _, committed := range []bool{false, true} {
		t.Run(fmt.Sprintf("committed=%v", committed), func(t *testing.T) {
			t.Parallel()
			pg, p := startServer(t)
			var armed atomic.Bool
			killed := make(chan struct{})
			kill := func() bool {
				if !armed.CompareAndSwap(true, false) {
					return false
				}
				pg.Kill()
				close(killed)
				return true
			}
			p.wrapDialect = func(d dialect) dialect {
				config := d.(*postgres).config
				dial := config.DialFunc
				config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
					c, err := dial(ctx, network, address)
					w := &hookedConn{Conn: c, beforeCommit: func() {}, afterCommit: func() bool { return false }}
					if committed {
						w.afterCommit = kill
					} else {
						w.beforeCommit = func() { kill() }
					}
					return w, err
				}
				return d
			}
			s, err := p.open()
			require.NoError(t, err)
			s.Record(loadedEntry(1))
			for i := range uint64(50) {
				s.Record(pair(i + 2))
			}
			armed.Store(true)
			s.run()
			<-killed
			p.eventually("it knows", func() bool { return !s.Stats().Up })
			require.NoError(t, pg.Restart())
			s.waitThrough(51)
			s.Record(pair(52))
			s.waitThrough(52)
			s.requireEachOnce(2, 52)
		})
	}
}

// PostgreSQL is killed repeatedly at random times while a scheduler writes.
func TestPostgreSQLKilledRepeatedly(t *testing.T) {
	t.Parallel()
	pg, p := startServer(t)
	var left atomic.Int64
	due := make(chan struct{})
	p.wrapDialect = func(d dialect) dialect {
		return hookedDialect{d, func(int) {
			if left.Add(-1) == 0 {
				due <- struct{}{} // the write continues
			}
		}}
	}
	s := p.start()
	s.Record(loadedEntry(1))
	const each = 300
	last := uint64(1)
	for range 4 {
		left.Store(1 + rand.Int64N(2*each/rowsPerLookup))
		for range each {
			last++
			s.Record(pair(last))
		}
		<-due
		pg.Kill()
		require.NoError(t, pg.Restart())
	}
	last++
	s.Record(pair(last)) // the others may have been written before the last kill; this one waits for the restart
	s.waitThrough(last)
	s.requireEachOnce(2, last)
}

// A scheduler is killed repeatedly while it writes a SQLite file. Each time it restarts with what the
// journal holds.
func TestSchedulerKilledWhileItWrites(t *testing.T) {
	t.Parallel()
	p := &env{TB: t, url: "sqlite://" + filepath.Join(t.TempDir(), "history.db")}
	for round := range 4 {
		victim := exec.Command(os.Args[0], "-test.run=^TestWritesUntilItIsKilled$", "-test.timeout=2m")
		victim.Env = append(os.Environ(), victimOf+"="+p.url)
		output, err := victim.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, victim.Start())
		reported := bufio.NewScanner(output)
		for range 1 + round { // it prints its progress
			require.True(t, reported.Scan())
		}
		require.NoError(t, victim.Process.Kill())
		kept, err := strconv.ParseUint(reported.Text(), 10, 64)
		require.NoError(t, err)
		_ = victim.Wait()

		s := p.start()
		s.db()
		require.GreaterOrEqual(t, s.store.Load().cachedMark().through, kept, "what counts as kept is there")
		require.NoError(t, s.stop())
	}
	s := p.start()
	d := loadedEntry(victimWrites)
	for i := uint64(2); i <= victimWrites; i++ {
		more := pair(i)
		d.Finished, d.Events = append(d.Finished, more.Finished...), append(d.Events, more.Events...)
	}
	s.Record(d)
	s.waitThrough(victimWrites)
	s.requireEachOnce(2, victimWrites)
}

const (
	victimOf     = "PERIGEE_TEST_HISTORY_VICTIM"
	victimWrites = 800
)

// This is not a test but the process that TestSchedulerKilledWhileItWrites kills.
func TestWritesUntilItIsKilled(t *testing.T) {
	address := os.Getenv(victimOf)
	if address == "" {
		t.Skip("is a process of another test")
	}
	s, err := (&env{TB: t, url: address}).open()
	require.NoError(t, err)
	s.Record(loadedEntry(1))
	for i := uint64(2); i <= victimWrites; i++ {
		s.Record(pair(i))
		if i%50 == 0 {
			_, err := s.writeBatch(t.Context())
			require.NoError(t, err)
			through, _ := s.Through()
			fmt.Println(through)
		}
	}
}
