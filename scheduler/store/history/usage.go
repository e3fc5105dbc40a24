package history

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// usageTable is the name under which buckets of usage are counted.
const usageTable = "usage"

const headerColumns = `b.k, b.covered, b.first_at, b.through_at, b.version, b.bytes`

func headerFields(h *rollup.Header) []any {
	return []any{(*int64)(&h.Key), &h.Covered, &h.First, &h.Through, &h.Version, &h.Bytes}
}

// UsageHeaders implements rollup.Source.
func (h *History) UsageHeaders(ctx context.Context) (all []rollup.Header, err error) {
	err = h.withReader(ctx, func(ctx context.Context, r *reader) error {
		rows, err := r.query(ctx, `SELECT `+headerColumns+` FROM usage_buckets b`)
		if err != nil {
			return err
		}
		defer rows.Close()
		var header rollup.Header
		for fields := headerFields(&header); rows.Next(); all = append(all, header) {
			if err := rows.Scan(fields...); err != nil {
				return err
			}
		}
		return rows.Err()
	})
	return all, err
}

// LoadUsage implements rollup.Source.
func (h *History) LoadUsage(
	ctx context.Context, keys []rollup.Key, shard int, yield func(*rollup.Bucket) error,
) error {
	return h.withReader(ctx, func(ctx context.Context, r *reader) error {
		for chunk := range slices.Chunk(keys, rowsPerLookup) {
			if err := r.loadUsage(ctx, chunk, shard, yield); err != nil {
				return err
			}
		}
		return nil
	})
}

// loadUsage reads buckets with one statement, so that their headers and shards are of the same version.
func (r *reader) loadUsage(ctx context.Context, keys []rollup.Key, shard int, yield func(*rollup.Bucket) error) error {
	first, last := shard, shard
	if shard == rollup.AllShards {
		first, last = 0, rollup.Shards-1
	}
	args := make([]any, len(keys))
	for i, k := range keys {
		args[i] = int64(k)
	}
	rows, err := r.query(ctx, fmt.Sprintf(`SELECT %s, coalesce(s.k, 0), s.body FROM usage_buckets b
		LEFT JOIN usage_shards s ON s.k BETWEEN b.k * %[2]d + %[3]d AND b.k * %[2]d + %[4]d
		WHERE b.k IN (%[5]s) ORDER BY b.k`, headerColumns, rollup.Shards, first, last, placeholders(len(keys))), args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	var (
		b      *rollup.Bucket
		header rollup.Header
		k      int64
		body   []byte
	)
	for fields := append(headerFields(&header), &k, &body); rows.Next(); {
		if err := rows.Scan(fields...); err != nil {
			return err
		}
		if b != nil && b.Key != header.Key {
			if err := yield(b); err != nil {
				return err
			}
		}
		if b == nil || b.Key != header.Key {
			b = &rollup.Bucket{Header: header}
		}
		b.Shards[k%rollup.Shards] = body
	}
	if rows.Err() != nil || b == nil {
		return rows.Err()
	}
	return yield(b)
}

// PutUsage implements rollup.Store.
func (h *History) PutUsage(ctx context.Context, bucket *rollup.Bucket) error {
	return h.changeUsage(ctx, bucket.Key, func(b *batch, old rollup.Header) error {
		if !bucket.Supersedes(old) {
			return nil
		}
		if err := b.deleteBucket(old); err != nil {
			return err
		}
		return b.insertBucket(bucket)
	})
}

// DeleteUsage implements rollup.Store.
func (h *History) DeleteUsage(ctx context.Context, key rollup.Key) error {
	return h.changeUsage(ctx, key, (*batch).deleteBucket)
}

// changeUsage calls change in a transaction, with the stored header of a bucket. That is zero if there is none.
func (h *History) changeUsage(ctx context.Context, key rollup.Key, change func(*batch, rollup.Header) error) error {
	s := h.store.Load()
	if s == nil {
		return fmt.Errorf("%w: it is not open", ErrUnavailable)
	}
	_, err := s.withBatch(ctx, func(b *batch) error {
		var old rollup.Header
		err := b.scanRow(`SELECT `+headerColumns+` FROM usage_buckets b WHERE k = ?`, []any{int64(key)},
			headerFields(&old)...)
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return err
		}
		return change(b, old)
	})
	if err != nil {
		return fmt.Errorf("write usage to the history: %w", err)
	}
	return nil
}

func (b *batch) deleteBucket(h rollup.Header) error {
	if h == (rollup.Header{}) {
		return nil
	}
	k := int64(h.Key)
	if _, err := b.exec(`DELETE FROM usage_buckets WHERE k = ?`, k); err != nil {
		return err
	}
	b.addCount(usageTable, -1, -h.Bytes-rowBytes)
	_, err := b.exec(`DELETE FROM usage_shards WHERE k >= ? AND k < ?`, k*rollup.Shards, (k+1)*rollup.Shards)
	return err
}

func (b *batch) insertBucket(bucket *rollup.Bucket) error {
	k := int64(bucket.Key)
	_, err := b.exec(`INSERT INTO usage_buckets (k, covered, first_at, through_at, version, bytes)
		VALUES (?, ?, ?, ?, ?, ?)`, k, bucket.Covered, bucket.First, bucket.Through, bucket.Version, bucket.Bytes)
	if err != nil {
		return err
	}
	b.addCount(usageTable, 1, bucket.Bytes+rowBytes)
	var args []any
	for i, body := range bucket.Shards {
		if len(body) > 0 {
			args = append(args, k*rollup.Shards+int64(i), body)
		}
	}
	if len(args) > 0 {
		_, err = b.exec(`INSERT INTO usage_shards (k, body) VALUES (?, ?)`+strings.Repeat(`, (?, ?)`, len(args)/2-1),
			args...)
	}
	return err
}

// TasksSince yields at least the tasks that ended at a time or later, some of them twice. Unlike Tasks, it includes
// those that are not written yet.
func (h *History) TasksSince(ctx context.Context, since int64, yield func(*record.Task)) error {
	for _, e := range h.queue.all() { // first, because entries move from there to the database
		for _, m := range e.Finished {
			if t, ok := m.(*record.Task); ok {
				yield(t)
			}
		}
	}
	for from := keyFrom(since); ; {
		var page []resultRow
		err := h.withReader(ctx, func(ctx context.Context, r *reader) (err error) {
			page, err = r.taskRowsFrom(ctx, from)
			for i := 0; i < len(page) && err == nil; i++ {
				var m record.Message
				if m, err = r.decode(ctx, tasks, &page[i]); err == nil {
					yield(m.(*record.Task))
				}
			}
			return err
		})
		if err != nil || len(page) < maxRecordsPerTx {
			return err
		}
		from = page[len(page)-1].k + 1
	}
}

func (r *reader) taskRowsFrom(ctx context.Context, from int64) (page []resultRow, err error) {
	rows, err := r.query(ctx, `SELECT k, job, agent, body FROM tasks WHERE k >= ? ORDER BY k LIMIT ?`,
		from, maxRecordsPerTx)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var row resultRow
		if err := rows.Scan(&row.k, &row.job, &row.agent, &row.body); err != nil {
			return nil, err
		}
		page = append(page, row)
	}
	return page, rows.Err()
}
