package history

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// dialect abstracts the differences between SQLite and PostgreSQL.
type dialect interface {
	// open returns the pools for writes, which has one connection, and for reads.
	open(ctx context.Context) (write, read *sql.DB, err error)
	close() error
	// begin returns the statement that begins a write transaction, and beginRead that of a read
	// transaction, or "" if reads need none.
	begin() string
	beginRead() string
	// prepare prepares a statement that runs many times.
	prepare(ctx context.Context, c *sql.Conn, query string) (statement, error)
	// migrations returns the migration scripts: the first creates the schema, and each later one upgrades it by one
	// version. isEmpty reports whether there is no schema yet. lockMigration is called before isEmpty, and locks out
	// other schedulers until the transaction ends.
	migrations() []string
	lockMigration(ctx context.Context, c *sql.Conn) error
	isEmpty(ctx context.Context, c *sql.Conn) (bool, error)
	// rebind translates ? placeholders to the database's own.
	rebind(query string) string
	// lockMark returns the statement that makes other schedulers wait until this write transaction ends,
	// or "" if the history is not shared.
	lockMark() string
	// insertRows inserts new rows and their terms.
	insertRows(b *batch, k kind, rows []row) error
	insertBlock(b *batch, e block) error
	// deleteTerms deletes the terms of deleted rows.
	deleteTerms(b *batch, table string, keys []int64) error
	// searchSQL returns a query for the keys of rows.
	searchSQL(f search) (query string, args []any)
	// isShared reports whether several schedulers use the same history.
	isShared() bool
	// usedBytes returns the number of bytes in use. vacuum returns unused space to the file system if there is much of
	// it, or if the file is larger than limit.
	usedBytes(ctx context.Context, r *reader) (int64, error)
	vacuum(ctx context.Context, s *store, limit int64) error
}

// statement is a prepared statement, or one that is sent in full each time.
type statement interface {
	ExecContext(ctx context.Context, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, args ...any) *sql.Row
	Close() error
}

// store is an open database.
type store struct {
	dialect
	write, read *sql.DB
	now         func() time.Time
	// checkSuccessor is Options.CheckSuccessor.
	checkSuccessor func() error

	// writer has a value while a goroutine uses the following fields. Unlike a mutex, waiting for it can time out.
	writer   chan struct{}
	conn     *sql.Conn // from write; nil if there is none
	prepared map[string]statement
	packer   packer
	names    nameCache

	// Used by queries:
	jobNames   nameLookup[string]
	agentNames nameLookup[agent]

	mu   sync.Mutex
	mark mark // as of the last transaction or refreshMark
}

// mark is the high-water mark: the journal position up to which the history is stored.
type mark struct {
	incarnation int64
	name        string // name of the incarnation
	through     uint64
	leadership  string         // that wrote the entry through
	event       engine.EventID // the last stored event
	eventAt     int64
	before      engine.EventID // the event just before the incarnation's oldest stored one
}

// last returns the last stored entry.
func (m mark) last() api.SeenEntry {
	return api.SeenEntry{In: api.SeenInHistory, Incarnation: m.name, Index: m.through, Leadership: m.leadership}
}

// openStore opens the database and migrates its schema to this version.
func openStore(ctx context.Context, d dialect, cluster string, now func() time.Time) (*store, error) {
	write, read, err := d.open(ctx)
	if err != nil {
		return nil, err
	}
	s := &store{dialect: d, write: write, read: read, now: now, names: newNameCache(), writer: make(chan struct{}, 1)}
	s.checkSuccessor = func() error { return nil }
	err = s.migrate(ctx, cluster)
	if err == nil {
		err = s.refreshMark(ctx)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// refreshMark reads the mark from the database and caches it.
func (s *store) refreshMark(ctx context.Context) error {
	var m mark
	err := s.withReader(ctx, func(r *reader) (err error) {
		m, err = scanMark(r.queryRow(ctx, selectMark))
		return err
	})
	if err != nil {
		return fmt.Errorf("read the history's mark: %w", err)
	}
	s.cacheMark(m)
	return nil
}

func (s *store) cacheMark(m mark) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mark = m
}

func (s *store) cachedMark() mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mark
}

// lockWriter waits until no other goroutine writes.
func (s *store) lockWriter(ctx context.Context) error {
	select {
	case s.writer <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *store) unlockWriter() { <-s.writer }

func (s *store) close() error {
	s.writer <- struct{}{}
	defer s.unlockWriter()
	s.dropConn()
	return errors.Join(s.write.Close(), s.read.Close(), s.dialect.close())
}

// dropConn closes the write connection and its prepared statements.
func (s *store) dropConn() {
	if s.conn == nil {
		return
	}
	for _, p := range s.prepared {
		p.Close()
	}
	s.conn.Raw(func(any) error { return driver.ErrBadConn }) // do not return it to the pool
	s.conn.Close()
	s.conn, s.prepared = nil, nil
}

const selectMark = `SELECT m.incarnation, coalesce(i.name, ''), m.through, m.event_index, m.event_ordinal, m.event_at,
	coalesce(i.before_index, 0), coalesce(i.before_ordinal, 0),
	coalesce((SELECT value FROM meta WHERE name = 'leadership/' || i.name), '')
	FROM mark m LEFT JOIN incarnations i ON i.n = m.incarnation`

func scanMark(row *sql.Row) (m mark, err error) {
	err = row.Scan(&m.incarnation, &m.name, &m.through, &m.event.Index, &m.event.Ordinal, &m.eventAt, &m.before.Index,
		&m.before.Ordinal, &m.leadership)
	m.event.Incarnation, m.before.Incarnation = m.name, m.name
	return m, err
}

// batch is one write transaction.
type batch struct {
	*store
	ctx      context.Context
	mark     mark
	added    map[string]*count // by table
	newNames nameCache         // new names, cached once the transaction commits
	lost     int               // events lost in gaps that this transaction records

	// Records and events to store.
	pending       [numKinds][]row
	pendingBytes  int
	pendingEvents []engine.Published
}

type count struct{ rows, bytes int64 }

// rollbackTimeout limits a rollback.
const rollbackTimeout = 5 * time.Second

// inTransaction runs fn in a write transaction. After an error the transaction may still have been committed, if only
// the response to COMMIT was lost.
func (s *store) inTransaction(ctx context.Context, fn func() error) (err error) {
	if s.conn == nil {
		s.conn, err = s.write.Conn(ctx)
		if err != nil {
			return err
		}
		s.prepared = map[string]statement{}
	}
	if _, err = s.conn.ExecContext(ctx, s.begin()); err == nil {
		if err = fn(); err == nil {
			_, err = s.conn.ExecContext(ctx, "COMMIT")
		}
	}
	if err != nil {
		rollbackCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
		defer cancel()
		if _, rollbackErr := s.conn.ExecContext(rollbackCtx, "ROLLBACK"); rollbackErr != nil {
			s.dropConn()
		}
	}
	return err
}

// withBatch runs fn in a write transaction that locks the mark, and returns the number of lost events.
func (s *store) withBatch(ctx context.Context, fn func(*batch) error) (lost int, err error) {
	if err := s.lockWriter(ctx); err != nil {
		return 0, err
	}
	defer s.unlockWriter()
	b := &batch{store: s, ctx: ctx, added: map[string]*count{}, newNames: newNameCache()}
	err = s.inTransaction(ctx, func() (err error) {
		// A separate statement, because a query that waits for a lock still reads the old mark.
		if lock := s.lockMark(); lock != "" {
			if _, err := b.exec(lock); err != nil {
				return fmt.Errorf("wait for other schedulers to write to history: %w", err)
			}
		}
		b.mark, err = scanMark(s.conn.QueryRowContext(ctx, selectMark))
		if err != nil {
			return fmt.Errorf("read the history's mark: %w", err)
		}
		s.cacheMark(b.mark) // another scheduler may have moved it
		if err := fn(b); err != nil {
			return err
		}
		return b.flushCounts()
	})
	if err != nil {
		return 0, err
	}
	s.names.merge(b.newNames)
	s.cacheMark(b.mark)
	return b.lost, nil
}

// exec runs a statement, prepared once per connection, and returns the number of rows changed.
func (b *batch) exec(query string, args ...any) (int64, error) {
	p, err := b.prepare(query)
	if err != nil {
		return 0, err
	}
	r, err := p.ExecContext(b.ctx, args...)
	if err != nil {
		return 0, err
	}
	return r.RowsAffected()
}

func (b *batch) query(query string, args ...any) (*sql.Rows, error) {
	p, err := b.prepare(query)
	if err != nil {
		return nil, err
	}
	return p.QueryContext(b.ctx, args...)
}

func (b *batch) prepare(query string) (statement, error) {
	if p := b.prepared[query]; p != nil {
		return p, nil
	}
	p, err := b.dialect.prepare(b.ctx, b.conn, b.rebind(query))
	if err == nil {
		b.prepared[query] = p
	}
	return p, err
}

// scanRow scans a single row into targets. Without a row, it returns sql.ErrNoRows.
func (b *batch) scanRow(query string, args []any, targets ...any) error {
	p, err := b.prepare(query)
	if err != nil {
		return err
	}
	return p.QueryRowContext(b.ctx, args...).Scan(targets...)
}

// addCount counts rows and bytes added to a table; both are negative for deleted rows.
func (b *batch) addCount(table string, n, bytes int64) {
	c := b.added[table]
	if c == nil {
		c = new(count)
		b.added[table] = c
	}
	c.rows += n
	c.bytes += bytes
}

// flushCounts adds the batch's row and byte deltas to the counts table.
func (b *batch) flushCounts() error {
	for _, table := range countedTables {
		c := b.added[table]
		if c == nil {
			continue
		}
		_, err := b.exec(`INSERT INTO counts (kind, rows, bytes) VALUES (?, ?, ?)
			ON CONFLICT (kind) DO UPDATE SET rows = counts.rows + excluded.rows, bytes = counts.bytes + excluded.bytes`, table, c.rows, c.bytes)
		if err != nil {
			return fmt.Errorf("count rows of history: %w", err)
		}
	}
	return nil
}

var countedTables = []string{"tasks", "runs", "deploys", eventsTable, specsTable, usageTable}

// specsTable holds the specs, which are counted too.
const specsTable = "specs"

// placeholders returns n placeholders.
func placeholders(n int) string { return strings.TrimSuffix(strings.Repeat("?,", n), ",") }

func toArgs[T any](list []T) []any {
	out := make([]any, len(list))
	for i, v := range list {
		out[i] = v
	}
	return out
}
