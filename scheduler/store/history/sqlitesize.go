package history

import "context"

// pages returns the number of pages in the file, the number of free ones and the page size.
func (*sqliteFile) pages(ctx context.Context, r *reader) (all, free, size int64, err error) {
	err = r.queryRow(ctx, `SELECT p.page_count, f.freelist_count, z.page_size
		FROM pragma_page_count() AS p, pragma_freelist_count() AS f, pragma_page_size() AS z`).Scan(&all, &free, &size)
	return all, free, size, err
}

func (f *sqliteFile) usedBytes(ctx context.Context, r *reader) (int64, error) {
	all, free, size, err := f.pages(ctx, r)
	return (all - free) * size, err
}

// vacuumPages is the number of pages that vacuum frees at a time.
const vacuumPages = 2_000

// vacuum shrinks the file if more than a quarter of it is free or if it is larger than limit. Otherwise SQLite reuses
// the free pages.
func (f *sqliteFile) vacuum(ctx context.Context, s *store, limit int64) error {
	all, free, size, err := f.pages(ctx, &reader{s, s.read})
	if err != nil || free < all/4 && (limit <= 0 || all*size <= limit) || free < vacuumPages {
		return err
	}
	if err := s.lockWriter(ctx); err != nil {
		return err
	}
	defer s.unlockWriter()
	if s.conn == nil {
		return nil
	}
	_, err = s.conn.ExecContext(ctx, `PRAGMA incremental_vacuum(2000)`)
	return err
}
