package history

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	"modernc.org/sqlite" // registers itself as "sqlite"
	sqlitelib "modernc.org/sqlite/lib"

	"github.com/perigee-sched/perigee/internal/dirowner"
	"github.com/perigee-sched/perigee/internal/lockfile"
)

// sqliteFile is a history in a file, used by one scheduler.
type sqliteFile struct {
	path   string
	lock   *os.File
	opened os.FileInfo // of the file, when it was locked
}

// pragmas apply to all connections, in this order, as auto_vacuum works only on a new file. A commit must
// be on disk when it returns, because the journal then drops the records.
var pragmas = []string{
	"auto_vacuum(2)", "busy_timeout(10000)", "journal_mode(WAL)", "synchronous(FULL)", "temp_store(MEMORY)",
	"cache_size(-16384)", // KiB. The kernel caches the file too, and can give that memory back.
}

const (
	// writerPragmas set a checkpoint every 8 MiB. Larger ones would write less in all, but a journal
	// on the same disk waits until one is synced.
	writerPragmas = "wal_autocheckpoint(2000),journal_size_limit(67108864)"
	readerPragmas = "query_only(1)"
	maxReadConns  = 4
)

func (f *sqliteFile) open(ctx context.Context) (write, read *sql.DB, err error) {
	if err := dirowner.MkdirAll(filepath.Dir(f.path), 0o750); err != nil {
		return nil, nil, fmt.Errorf("create the history directory: %w", err)
	}
	if err := f.acquireLock(); err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			f.close()
		}
	}()
	if write, err = f.connect(writerPragmas, 1); err != nil {
		return nil, nil, err
	}
	if read, err = f.connect(readerPragmas, maxReadConns); err != nil {
		return nil, nil, errors.Join(err, write.Close())
	}
	// The first connection creates the database with these pragmas.
	if err := write.PingContext(ctx); err != nil {
		return nil, nil, errors.Join(f.openError(err), write.Close(), read.Close())
	}
	return write, read, nil
}

// acquireLock locks the file against other schedulers and creates it if necessary. Only the owner may read
// it, as specs may contain secrets.
func (f *sqliteFile) acquireLock() error {
	lock, err := dirowner.OpenFile(f.path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("open the history: %w", err)
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		lock.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return fmt.Errorf("another scheduler uses the history %s: give each a file of its own", f.path)
		}
		return fmt.Errorf("lock the history %s: %w", f.path, err)
	}
	file, err := dirowner.OpenFile(f.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		lockfile.Release(lock)
		return fmt.Errorf("open the history: %w", err)
	}
	defer file.Close()
	f.opened, err = file.Stat()
	if err != nil {
		lockfile.Release(lock)
		return fmt.Errorf("open the history: %w", err)
	}
	f.lock = lock
	return nil
}

func (f *sqliteFile) connect(extraPragmas string, maxConns int) (*sql.DB, error) {
	query := url.Values{"_pragma": append(append([]string(nil), pragmas...), strings.Split(extraPragmas, ",")...)}
	name := (&url.URL{Scheme: "file", Path: f.path, RawQuery: query.Encode()}).String()
	db, err := sql.Open("sqlite", name)
	if err != nil {
		return nil, fmt.Errorf("open the history %s: %w", f.path, err)
	}
	db.SetMaxOpenConns(maxConns)
	db.SetMaxIdleConns(maxConns)
	return db, nil
}

// openError wraps an error from opening the file. A damaged header is no *ConfigError: the scheduler has to start.
func (f *sqliteFile) openError(err error) error {
	var e *sqlite.Error
	if errors.As(err, &e) && e.Code()&0xff == sqlitelib.SQLITE_NOTADB {
		return fmt.Errorf("%s is damaged, or is not a database: move it away to begin a new history", f.path)
	}
	return fmt.Errorf("open the history %s: %w", f.path, err)
}

func (f *sqliteFile) close() error {
	if f.lock == nil {
		return nil
	}
	err := lockfile.Release(f.lock)
	f.lock = nil
	return err
}

func (*sqliteFile) isShared() bool    { return false }
func (*sqliteFile) begin() string     { return "BEGIN IMMEDIATE" }
func (*sqliteFile) beginRead() string { return "" }
func (*sqliteFile) prepare(ctx context.Context, c *sql.Conn, query string) (statement, error) {
	return c.PrepareContext(ctx, query)
}

func (*sqliteFile) migrations() []string                           { return migrationScripts("sqlite") }
func (*sqliteFile) rebind(query string) string                     { return query }
func (*sqliteFile) lockMark() string                               { return "" }
func (*sqliteFile) lockMigration(context.Context, *sql.Conn) error { return nil }

// isEmpty reports whether the database has no tables. It rejects another program's database.
func (f *sqliteFile) isEmpty(ctx context.Context, c *sql.Conn) (bool, error) {
	var all, meta int
	err := c.QueryRowContext(ctx,
		`SELECT count(*), count(CASE WHEN name = 'meta' THEN 1 END) FROM sqlite_master WHERE type = 'table'`).Scan(&all,
		&meta)
	switch {
	case err != nil:
		return false, f.openError(err)
	case all > 0 && meta == 0:
		return false, configErrorf("%s is not a Perigee history: it is another program's database", f.path)
	}
	return all == 0, nil
}

// sqliteRowsPerInsert is the number of rows that one statement inserts. More would not be faster.
const sqliteRowsPerInsert = 20

func (*sqliteFile) insertRows(b *batch, k kind, rows []row) error {
	for len(rows) > 0 {
		n := sqliteRowsPerInsert
		if len(rows) < n {
			n = 1
		}
		args := make([]any, 0, 10*n)
		for i := range rows[:n] {
			args = append(args, rows[i].values()...)
		}
		if _, err := b.exec(insertRowsSQL[k][n > 1], args...); err != nil {
			return err
		}
		for i := range rows[:n] {
			if _, err := b.exec(insertTermsSQL[k.String()], rows[i].k, sqliteTerms(&rows[i])); err != nil {
				return err
			}
		}
		rows = rows[n:]
	}
	return nil
}

func (r *row) values() []any {
	return []any{r.k, r.version, r.ident, r.job, r.agent, r.state, r.span, r.began, r.link, r.body}
}

// insertRowsSQL and insertTermsSQL are statements by kind or table. Those in insertRows[k][true] insert
// sqliteRowsPerInsert rows.
var (
	insertRowsSQL  [numKinds]map[bool]string
	insertTermsSQL = map[string]string{eventsTable: `INSERT INTO events_terms (rowid, terms) VALUES (?, ?)`}
)

func init() {
	for k := range numKinds {
		tuple := "(" + placeholders(10) + ")"
		insert := "INSERT INTO " + k.String() +
			" (k, version, ident, job, agent, state, span, began, link, body) VALUES " + tuple
		insertRowsSQL[k] = map[bool]string{
			false: insert, true: insert + strings.Repeat(", "+tuple, sqliteRowsPerInsert-1),
		}
		insertTermsSQL[k.String()] = `INSERT INTO ` + k.String() + `_terms (rowid, terms) VALUES (?, ?)`
	}
}

const insertBlockSQL = `INSERT INTO events (k, incarnation, first_index, first_ordinal, last_index, last_ordinal, count, body) VALUES (?, ?, ?, ?, ?, ?, ?, ?)`

func (e *block) values(incarnation int64) []any {
	return []any{e.k, incarnation, e.first.Index, e.first.Ordinal, e.last.Index, e.last.Ordinal, e.count, e.body}
}

func (*sqliteFile) insertBlock(b *batch, e block) error {
	if _, err := b.exec(insertBlockSQL, e.values(b.mark.incarnation)...); err != nil {
		return err
	}
	_, err := b.exec(insertTermsSQL[eventsTable], e.k, strings.Join(e.terms, " "))
	return err
}

func (*sqliteFile) deleteTerms(b *batch, table string, keys []int64) error {
	_, err := b.exec(`DELETE FROM `+table+`_terms WHERE rowid IN (`+placeholders(len(keys))+`)`, toArgs(keys)...)
	return err
}

// termPrefixes gives each type of term its own prefix in the index. Text terms begin with other letters.
var termPrefixes = [...]string{
	byIdent: "i", byJobState: "j", byJobSpan: "k", byAgentSpan: "a", byState: "s", bySpan: "p", byLink: "l",
}

// appendText appends the term as indexed: letters and digits only, so that the tokenizer sees one word.
func (t term) appendText(out []byte) []byte {
	out = append(out, termPrefixes[t.kind]...)
	for i, n := range t.numbers() {
		if i > 0 {
			out = append(out, 'z') // not a hexadecimal digit
		}
		out = strconv.AppendUint(out, uint64(n), 16)
	}
	return out
}

func sqliteTerms(r *row) string {
	out := make([]byte, 0, 128)
	for _, t := range r.numericTerms() {
		out = append(t.appendText(out), ' ')
	}
	for _, t := range r.terms {
		out = append(append(out, t...), ' ')
	}
	return string(out)
}
