package history

import (
	"context"
	"database/sql"
	"net/url"

	"github.com/jackc/pgx/v5/stdlib"
)

// PeekIncarnation returns the incarnation that a cluster's history has stored last. It returns "" if there is none, or
// if the history cannot be read. It creates and changes nothing.
func PeekIncarnation(ctx context.Context, address, cluster string) (incarnation string) {
	d, err := dialectOf(address)
	if err != nil {
		return ""
	}
	s := &store{dialect: d}
	switch d := d.(type) {
	case *postgres:
		s.read = stdlib.OpenDB(*d.config)
	case *sqliteFile:
		// Unlike a read-only connection, this one removes the files of its write-ahead log when it is closed.
		name := url.URL{Scheme: "file", Path: d.path, RawQuery: "mode=rw"}
		s.read, err = sql.Open("sqlite", name.String())
		if err != nil {
			return ""
		}
	}
	defer s.read.Close()
	_ = s.withReader(ctx, func(r *reader) error {
		return r.queryRow(ctx, `SELECT i.name FROM mark m JOIN incarnations i ON i.n = m.incarnation
			WHERE EXISTS (SELECT 1 FROM meta WHERE name = 'cluster' AND value = ?)`, cluster).Scan(&incarnation)
	})
	return incarnation
}
