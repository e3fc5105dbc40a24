package history

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// queryTimeout limits a query.
const queryTimeout = 10 * time.Second

// reader runs queries on a store, one at a time.
type reader struct {
	s  *store
	db querier
}

// querier is a database or one of its connections.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// withReader calls fn with a reader, in a read transaction if the database needs one.
func (s *store) withReader(ctx context.Context, fn func(*reader) error) error {
	begin := s.beginRead()
	if begin == "" {
		return fn(&reader{s, s.read})
	}
	c, err := s.read.Conn(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err = c.ExecContext(ctx, begin); err == nil {
		err = fn(&reader{s, c})
	}
	rollbackCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	if _, rollbackErr := c.ExecContext(rollbackCtx, "ROLLBACK"); rollbackErr != nil {
		_ = c.Raw(func(any) error { return driver.ErrBadConn }) // do not return it to the pool
	}
	return err
}

// withReader calls fn with a reader and a deadline. It maps database failures to ErrUnavailable and timeouts to
// ErrSlow.
func (h *History) withReader(ctx context.Context, fn func(context.Context, *reader) error) error {
	s := h.store.Load()
	if s == nil {
		if err := h.lastError(); err != nil {
			return fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		return fmt.Errorf("%w: it is not open yet", ErrUnavailable)
	}
	queryCtx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err := s.withReader(queryCtx, func(r *reader) error { return fn(queryCtx, r) })
	switch {
	case err == nil || isCallerError(err):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	case queryCtx.Err() != nil:
		return ErrSlow
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// isCallerError reports whether err is a gap or a validation error, which callers handle themselves.
func isCallerError(err error) bool {
	var gap *GapError
	var invalid api.Invalid
	return errors.As(err, &gap) || errors.As(err, &invalid)
}

func (r *reader) query(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return r.db.QueryContext(ctx, r.s.rebind(query), args...)
}

func (r *reader) queryRow(ctx context.Context, query string, args ...any) *sql.Row {
	return r.db.QueryRowContext(ctx, r.s.rebind(query), args...)
}

// resultRow is a row that a query returned.
type resultRow struct {
	k, version int64
	job, agent int64
	body       []byte
}

// decode decodes a row's record and adds the names that are stored separately.
func (r *reader) decode(ctx context.Context, k kind, f *resultRow) (record.Message, error) {
	data, err := unpack(f.body)
	if err != nil {
		return nil, err
	}
	job, err := r.s.jobNames.get(f.job, func() (name string, err error) {
		err = r.queryRow(ctx, `SELECT name FROM jobs WHERE n = ?`, f.job).Scan(&name)
		return name, err
	})
	if err != nil {
		return nil, fmt.Errorf("look up job %d: %w", f.job, err)
	}
	switch k {
	case tasks:
		return r.decodeTask(ctx, f, job, data)
	case runs:
		m := new(record.Run)
		err = migrate.Unmarshal(data, m)
		m.Job = job
		return m, err
	default:
		m := new(record.Deploy)
		err = migrate.Unmarshal(data, m)
		m.Job = job
		return m, err
	}
}

func (r *reader) decodeTask(ctx context.Context, f *resultRow, job string, data []byte) (record.Message, error) {
	t := new(record.Task)
	if err := migrate.Unmarshal(data, t); err != nil {
		return nil, err
	}
	t.Job = job
	if f.agent == 0 {
		return t, nil
	}
	a, err := r.s.agentNames.get(f.agent, func() (a agent, err error) {
		err = r.queryRow(ctx, `SELECT agent, host, url, root FROM agents WHERE n = ?`, f.agent).Scan(&a.id,
			&a.host, &a.url, &a.root)
		return a, err
	})
	if err != nil {
		return nil, fmt.Errorf("look up agent %d: %w", f.agent, err)
	}
	t.Agent, t.Host, t.AgentUrl, t.SandboxRoot = a.id, a.host, a.url, a.root
	return t, nil
}

// nameLookup caches names by number. A name never changes.
type nameLookup[T any] struct {
	mu    sync.Mutex
	known map[int64]T
}

func (l *nameLookup[T]) get(n int64, load func() (T, error)) (T, error) {
	l.mu.Lock()
	name, ok := l.known[n]
	l.mu.Unlock()
	if ok {
		return name, nil
	}
	name, err := load()
	if err != nil {
		return name, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.known == nil || len(l.known) >= maxCached {
		l.known = map[int64]T{}
	}
	l.known[n] = name
	return name, nil
}
