package history

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// versionedDialect is a database with the schema of an earlier or later version of Perigee.
type versionedDialect struct {
	dialect
	scripts []string
}

func (d versionedDialect) migrations() []string { return d.scripts }

// withSchemas returns the same history with other migrations.
func (p *env) withSchemas(change func(all []string) []string) *env {
	return &env{TB: p.TB, url: p.url, wrapDialect: func(d dialect) dialect {
		return versionedDialect{d, change(append([]string(nil), d.migrations()...))}
	}}
}

func upTo(version int) func([]string) []string {
	return func(all []string) []string { return all[:version] }
}

func andThen(more ...string) func([]string) []string {
	return func(all []string) []string { return append(all, more...) }
}

// futureMigrations are invented future migrations, to test upgrades beyond the current version.
var futureMigrations = []string{
	`CREATE TABLE notes (job BIGINT PRIMARY KEY, text TEXT NOT NULL);
	INSERT INTO notes SELECT n, 'of ' || name FROM jobs;`,
	`ALTER TABLE notes ADD COLUMN by_whom TEXT NOT NULL DEFAULT 'nobody';
	UPDATE notes SET by_whom = 'anna' WHERE text LIKE '%shop';`,
}

func (s *scheduler) queryText(query string) (out string) {
	s.p.Helper()
	s.queryValue(query, &out)
	return out
}

const (
	schemaVersion = `SELECT value FROM meta WHERE name = 'migrations'`
	ofTheShop     = `SELECT text || ' by ' || by_whom FROM notes WHERE text LIKE '%shop'`
)

// versions returns the number of schema versions.
func (p *env) versions() int {
	h, err := New(Options{URL: p.url})
	require.NoError(p, err)
	return len(h.dialect.migrations())
}

// Each earlier version upgrades to the newest without losing data.
func TestUpgradesEachVersion(t *testing.T) {
	onBoth(t, func(p *env) {
		versions := p.versions()
		for from := 1; from <= versions; from++ {
			p.Run(fmt.Sprint("from ", from), func(p *env) {
				s := p.withSchemas(upTo(from)).start()
				s.Record(loadedEntry(1))
				s.Record(pair(2))
				s.waitThrough(2)
				require.NoError(p, s.stop())

				for to := versions; to <= versions+len(futureMigrations); to++ {
					for range 2 { // the second time there is nothing to do
						s = p.withSchemas(andThen(futureMigrations[:to-versions]...)).start()
						require.Equal(p, fmt.Sprint(to), s.queryText(schemaVersion))
						s.requireEachOnce(2, 2)
						require.NoError(p, s.stop())
					}
				}
				s = p.withSchemas(andThen(futureMigrations...)).start()
				require.Equal(p, "of web/prod/shop by anna", s.queryText(ofTheShop))
				s.Record(loadedEntry(2, pair(2)))
				s.Record(pair(3))
				s.waitThrough(3)
				s.requireEachOnce(2, 3)
			})
		}
	})
}

// A failed migration changes nothing and is retried.
func TestUpgradeThatFailsChangesNothing(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.start()
		s.Record(loadedEntry(1))
		s.Record(pair(2))
		s.waitThrough(2)
		require.NoError(p, s.stop())
		versions := p.versions()

		broken := p.withSchemas(andThen(futureMigrations[0], futureMigrations[1]+`; CREATE TABLE notes (text TEXT);`))
		s = broken.start() // retried while the scheduler runs
		s.Record(loadedEntry(2, pair(2)))
		s.Record(pair(3))
		problem := s.State(p.Context()).Problem
		require.Contains(p, problem, fmt.Sprintf("migrate the history schema to version %d", versions+2))
		require.Contains(p, problem, "notes")
		require.False(p, s.Stats().Up)
		require.NoError(p, s.stop())

		// The version before was reached, in a transaction of its own.
		s = p.withSchemas(andThen(futureMigrations[0])).start()
		require.Equal(p, fmt.Sprint(versions+1), s.queryText(schemaVersion))
		require.Equal(p, "of web/prod/shop", s.queryText(`SELECT text FROM notes`))
		s.requireEachOnce(2, 2)
		require.NoError(p, s.stop())

		s = p.withSchemas(andThen(futureMigrations...)).start()
		require.Equal(p, "of web/prod/shop by anna", s.queryText(ofTheShop))
		s.Record(loadedEntry(3, pair(2), pair(3)))
		s.waitThrough(3)
		s.requireEachOnce(2, 3)
	})
}

// If several schedulers start concurrently, only one of them migrates the shared PostgreSQL.
func TestSchedulersUpgradePostgreSQLConcurrently(t *testing.T) {
	t.Parallel()
	const many = 8
	p := &env{TB: t, url: postgreSQL.Database(t)}
	slow := `SELECT pg_sleep(0.05);`
	startConcurrently := func(p *env) {
		var all sync.WaitGroup
		var opened atomic.Int64
		errs := make([]error, many)
		for i := range many {
			all.Go(func() {
				s, err := p.open()
				if errs[i] = err; err == nil {
					errs[i] = s.lastError()
					if s.store.Load() != nil {
						opened.Add(1)
					}
					s.Close()
				}
			})
		}
		all.Wait()
		for _, err := range errs {
			require.NoError(t, err)
		}
		require.EqualValues(t, many, opened.Load())
	}
	startConcurrently(p) // from an empty database
	s := p.start()
	s.Record(loadedEntry(1))
	s.Record(pair(2))
	s.waitThrough(2)
	require.NoError(t, s.stop())
	startConcurrently(p.withSchemas(andThen(slow+futureMigrations[0], slow+futureMigrations[1])))
	s = p.withSchemas(andThen(futureMigrations...)).start()
	require.Equal(t, "of web/prod/shop by anna", s.queryText(ofTheShop))
	s.requireEachOnce(2, 2)
}
