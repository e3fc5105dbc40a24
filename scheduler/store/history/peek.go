package history

import (
	"context"
	"database/sql"
	"net/url"

	"github.com/jackc/pgx/v5/stdlib"

	"github.com/perigee-sched/perigee/api"
)

// PeekLast returns the entry that a cluster's history has stored last. It returns the zero value if there is none, or
// if the history cannot be read. It creates and changes nothing.
func PeekLast(ctx context.Context, address, cluster string) (last api.SeenEntry) {
	d, err := dialectOf(address)
	if err != nil {
		return last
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
			return last
		}
	}
	defer s.read.Close()
	_ = s.withReader(ctx, func(r *reader) error {
		const ofCluster = ` WHERE EXISTS (SELECT 1 FROM meta WHERE name = 'cluster' AND value = ?)`
		m, err := scanMark(r.queryRow(ctx, selectMark+ofCluster, cluster))
		if err == nil {
			last = m.last()
		}
		return err
	})
	return last
}
