package history

import (
	"context"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// maxGaps is the number of gaps that State returns, newest first.
const maxGaps = 20

// State returns the history's size, backlog and gaps. It omits the fields that cannot be read right now.
func (h *History) State(ctx context.Context) api.HistoryState {
	items, _, oldest, latest := h.queue.state()
	out := api.HistoryState{Kind: "sqlite", Shared: h.dialect.isShared()}
	out.Waiting = items
	if out.Shared {
		out.Kind = "postgresql"
	}
	if items > 0 {
		out.Behind = api.Duration(h.Now().Sub(oldest).Truncate(time.Millisecond))
	}
	if err := h.lastError(); err != nil {
		out.Problem = err.Error()
	}
	if s := h.store.Load(); s != nil {
		if m := s.cachedMark(); latest.incarnation == "" || m.name == latest.incarnation {
			out.Incarnation, out.Through = m.name, m.through
		}
	}
	err := h.withReader(ctx, func(ctx context.Context, r *reader) (err error) {
		out.Rows, out.Bytes, err = r.counts(ctx)
		if err == nil {
			out.Gaps, err = r.gaps(ctx)
		}
		return err
	})
	if err != nil && out.Problem == "" {
		out.Problem = err.Error()
	}
	return out
}

func (r *reader) counts(ctx context.Context) (map[string]int64, int64, error) {
	rows, err := r.query(ctx, `SELECT kind, rows, bytes FROM counts`)
	if err != nil {
		return nil, 0, err
	}
	defer rows.Close()
	all, sum := map[string]int64{}, int64(0)
	for _, table := range prunedTables {
		all[table] = 0 // tables without rows are missing from counts
	}
	for rows.Next() {
		var kind string
		var n, bytes int64
		if err := rows.Scan(&kind, &n, &bytes); err != nil {
			return nil, 0, err
		}
		all[kind] = n
		sum += bytes
	}
	return all, sum, rows.Err()
}

func (r *reader) gaps(ctx context.Context) ([]api.HistoryGap, error) {
	rows, err := r.query(ctx,
		`SELECT i.name, g.after_index, g.after_ordinal, g.through_index, g.through_ordinal, g.after_at, g.noted_at
		FROM gaps g JOIN incarnations i ON i.n = g.incarnation ORDER BY g.n DESC LIMIT ?`, maxGaps)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var all []api.HistoryGap
	for rows.Next() {
		var after, through engine.EventID
		var from, to int64
		if err := rows.Scan(&after.Incarnation, &after.Index, &after.Ordinal, &through.Index, &through.Ordinal, &from,
			&to); err != nil {
			return nil, err
		}
		through.Incarnation = after.Incarnation
		g := api.HistoryGap{After: after.String(), Through: through.String(), To: time.UnixMilli(to).UTC()}
		if from > 0 {
			t := time.UnixMilli(from).UTC()
			g.From = &t
		}
		all = append(all, g)
	}
	return all, rows.Err()
}
