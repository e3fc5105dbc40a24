package history

import (
	"bytes"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Open rejects a history that must not be used. The error gives the reason and the remedy, and the history stays
// unchanged.
func TestRejects(t *testing.T) {
	onBoth(t, func(p *env) {
		s := p.withSchemas(andThen(futureMigrations...)).start()
		s.Record(loadedEntry(1))
		s.Record(pair(2))
		s.waitThrough(2)
		require.NoError(p, s.stop())
		versions := p.versions()
		for _, c := range []struct {
			desc     string
			by       *env
			as       func(*Options)
			wantText []string
		}{
			{"another cluster's", p.withSchemas(andThen(futureMigrations...)), func(o *Options) { o.Cluster = "other" },
				[]string{`the history of the cluster "test"`, `this one is "other"`, "a history of its own"}},
			{"of a newer version", p, func(*Options) {},
				[]string{
					fmt.Sprintf("schema version %d", versions+2), fmt.Sprintf("up to %d", versions), "newer Perigee",
				}},
		} {
			_, err := c.by.open(c.as)
			var configErr *ConfigError
			require.ErrorAs(p, err, &configErr, c.desc)
			for _, says := range c.wantText {
				require.ErrorContains(p, err, says, c.desc)
			}
		}
		s = p.withSchemas(andThen(futureMigrations...)).start()
		s.requireEachOnce(2, 2)
	})
}

// Open rejects a file of another kind and leaves it unchanged.
func TestRejectsFiles(t *testing.T) {
	t.Parallel()
	database := func(t *testing.T, path, statements string) {
		db, err := sql.Open("sqlite", path)
		require.NoError(t, err)
		_, err = db.Exec(statements)
		require.NoError(t, err)
		require.NoError(t, db.Close())
	}
	for _, c := range []struct {
		desc     string
		make     func(t *testing.T, path string)
		wantText string
	}{
		{"another program's database", func(t *testing.T, path string) {
			database(t, path, `CREATE TABLE bookmarks (url TEXT)`)
		}, "history.db is not a Perigee history: it is another program's database"},
		{"a database with a table of the same name", func(t *testing.T, path string) {
			database(t, path,
				`CREATE TABLE meta (name TEXT PRIMARY KEY, value TEXT); INSERT INTO meta VALUES ('version', '7')`)
		}, `this is not a Perigee history: its schema version is ""`},
	} {
		t.Run(c.desc, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "history.db")
			c.make(t, path)
			before, err := os.ReadFile(path)
			require.NoError(t, err)
			p := &env{TB: t, url: "sqlite://" + path}
			// Another test's process may briefly hold the file's lock.
			p.eventually("it is refused", func() bool { _, err = p.open(); return err != nil })
			var configErr *ConfigError
			require.ErrorAs(t, err, &configErr)
			require.ErrorContains(t, err, c.wantText)
			after, err := os.ReadFile(path)
			require.NoError(t, err)
			const header = 100 // the database header records how it was last opened
			require.Len(t, after, len(before))
			require.True(t, bytes.Equal(before[min(header, len(before)):], after[min(header, len(after)):]),
				"it stays as it is")
		})
	}
}

func TestDamagedHeader_IsAnOutage(t *testing.T) {
	t.Parallel()
	for _, content := range []string{strings.Repeat("A letter to the editor.\n", 1000), "SQLite format 3\x00\x10\x00"} {
		path := filepath.Join(t.TempDir(), "history.db")
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		p := &env{TB: t, url: "sqlite://" + path}
		s := p.start()
		p.eventually("it says what is wrong", func() bool {
			return strings.Contains(s.State(t.Context()).Problem, "history.db is damaged")
		})
		after, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, content, string(after))
		require.NoError(t, os.Rename(path, path+".damaged"))
		s.Record(loadedEntry(1))
		s.waitThrough(1)
	}
}

// A truncated file is reported as damaged while the scheduler continues. Once the file is moved away,
// a new one is created.
func TestTruncatedFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "history.db")
	p := &env{TB: t, url: "sqlite://" + path}
	s := p.start()
	s.Record(loadedEntry(1))
	d := entry(2)
	for n := range 5000 {
		d.Finished = append(d.Finished, task("web/prod/shop", n, failed))
	}
	s.Record(d)
	s.waitThrough(2)
	require.NoError(t, s.stop())
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Greater(t, info.Size(), int64(1<<20))
	require.NoError(t, os.Truncate(path, info.Size()/2))

	s = p.start()
	held := loadedEntry(2, pair(2))
	s.Record(held)
	for i := uint64(3); i < 10; i++ {
		s.Record(pair(i))
		held.Finished, held.Events = append(held.Finished, pair(i).Finished...), append(held.Events, pair(i).Events...)
	}
	p.eventually("it says what is wrong", func() bool {
		return strings.Contains(s.State(t.Context()).Problem, "malformed")
	})
	require.NoError(t, s.stop())

	for _, suffix := range []string{"", "-wal", "-shm"} {
		if err := os.Rename(path+suffix, path+".damaged"+suffix); suffix == "" {
			require.NoError(t, err)
		}
	}
	s = p.start()
	held.Index = 9
	s.Record(held)
	s.waitThrough(9)
	s.requireEachOnce(2, 9)
}

// If PostgreSQL is unreachable at the start and later turns out to hold another cluster's history, Run
// ends with the error that Open would have returned.
func TestRejectsPostgreSQLAfterOutage(t *testing.T) {
	t.Parallel()
	pg, p := startServer(t)
	s := p.start(func(o *Options) { o.Cluster = "other" })
	require.NotNil(t, s.db())
	require.NoError(t, s.stop())
	pg.Kill()
	s, err := p.open()
	require.NoError(t, err, "one that cannot be reached is not refused")
	require.NotEmpty(t, s.State(t.Context()).Problem)
	ended := make(chan error, 1)
	go func() { ended <- s.Run(t.Context()) }()
	require.NoError(t, pg.Restart())
	err = <-ended
	var configErr *ConfigError
	require.ErrorAs(t, err, &configErr)
	require.ErrorContains(t, err, `the history of the cluster "other"`)
}

func TestRejectsAnotherTableInPostgreSQL(t *testing.T) {
	t.Parallel()
	p := &env{TB: t, url: postgreSQL.Database(t) + "&search_path=public"}
	db, err := sql.Open("pgx", p.url)
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(`CREATE TABLE meta (name TEXT PRIMARY KEY, value TEXT)`)
	require.NoError(t, err)
	_, err = p.open()
	var configErr *ConfigError
	require.ErrorAs(t, err, &configErr)
	require.ErrorContains(t, err, "this is not a Perigee history")
}

// A user who may use the schema but not create one is enough.
func TestUsesExistingPostgreSQLSchema(t *testing.T) {
	t.Parallel()
	address := postgreSQL.Database(t)
	db, err := sql.Open("pgx", address)
	require.NoError(t, err)
	defer db.Close()
	user := fmt.Sprintf("user%d", rand.Uint64())
	_, err = db.Exec(`CREATE ROLE ` + user + ` LOGIN; CREATE SCHEMA perigee AUTHORIZATION ` + user)
	require.NoError(t, err)
	p := &env{TB: t, url: strings.Replace(address, "user=perigee", "user="+user, 1)}
	s := p.start()
	s.Record(loadedEntry(1))
	s.Record(pair(2))
	s.waitThrough(2)
	s.requireEachOnce(2, 2)
}
