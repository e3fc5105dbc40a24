package history

import (
	"context"
	"database/sql"
	"errors"

	"github.com/perigee-sched/perigee/scheduler/engine"
)

// Events returns up to limit events after the given one, oldest first. EventID{} starts at the oldest event.
// The result is empty if there are no later events yet. If events are missing there, it returns a *GapError.
func (h *History) Events(ctx context.Context, after engine.EventID, limit int) (out []engine.Published, err error) {
	err = h.withReader(ctx, func(ctx context.Context, r *reader) (err error) {
		out, err = r.eventsAfter(ctx, after, limit)
		return err
	})
	return out, err
}

// incarnation is an incarnation of the journal.
type incarnation struct {
	n      int64
	name   string
	before engine.EventID // the event just before the oldest stored one
}

// incarnations returns the incarnations in order, starting with from if it is known.
func (r *reader) incarnations(ctx context.Context, from string) ([]incarnation, error) {
	rows, err := r.query(ctx, `SELECT n, name, before_index, before_ordinal FROM incarnations ORDER BY n`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var all []incarnation
	for rows.Next() {
		var inc incarnation
		if err := rows.Scan(&inc.n, &inc.name, &inc.before.Index, &inc.before.Ordinal); err != nil {
			return nil, err
		}
		inc.before.Incarnation = inc.name
		if inc.name == from {
			all = nil
		}
		all = append(all, inc)
	}
	return all, rows.Err()
}

func (r *reader) eventsAfter(ctx context.Context, after engine.EventID, limit int) ([]engine.Published, error) {
	incarnations, err := r.incarnations(ctx, after.Incarnation)
	if err != nil || len(incarnations) == 0 {
		return nil, err
	}
	switch first := incarnations[0]; {
	case after == engine.EventID{}:
		after = first.before
	case after.Incarnation != first.name:
		return nil, &GapError{Next: first.before}
	}
	for _, inc := range incarnations {
		if inc.name != after.Incarnation {
			after = inc.before
		}
		out, err := r.eventsOf(ctx, inc, after, limit)
		if err != nil || len(out) > 0 {
			return out, err
		}
	}
	return nil, nil
}

// eventsOf returns events of one incarnation, up to the next gap.
func (r *reader) eventsOf(
	ctx context.Context, inc incarnation, from engine.EventID, limit int,
) ([]engine.Published, error) {
	if isAfter(inc.before, from) {
		return nil, &GapError{Next: inc.before}
	}
	end, next, err := r.gapAfter(ctx, inc, from)
	if err != nil {
		return nil, err
	}
	var out []engine.Published
	for at := from; len(out) < limit; {
		block, err := r.blockAfter(ctx, inc, at)
		if err != nil {
			return nil, err
		}
		if len(block) == 0 || next != nil && isAfter(block[0].ID, end) {
			break
		}
		for _, p := range block {
			if isAfter(p.ID, from) && len(out) < limit {
				out = append(out, p)
			}
		}
		at = block[len(block)-1].ID
	}
	if len(out) == 0 && next != nil {
		return nil, &GapError{Next: *next}
	}
	return out, nil
}

// gapAfter returns where the first gap after an event begins and ends. next is nil if there is none.
func (r *reader) gapAfter(
	ctx context.Context, inc incarnation, from engine.EventID,
) (end engine.EventID, next *engine.EventID, err error) {
	through := engine.EventID{Incarnation: inc.name}
	err = r.queryRow(ctx, `SELECT after_index, after_ordinal, through_index, through_ordinal FROM gaps
		WHERE incarnation = ? AND (through_index > ? OR through_index = ? AND through_ordinal > ?) ORDER BY after_index, after_ordinal LIMIT 1`,
		inc.n, from.Index, from.Index, from.Ordinal).Scan(&end.Index, &end.Ordinal, &through.Index, &through.Ordinal)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return end, nil, nil
	case err != nil:
		return end, nil, err
	}
	end.Incarnation = inc.name
	return end, &through, nil
}

// blockAfter returns the first block with an event after the given one, or nil.
func (r *reader) blockAfter(ctx context.Context, inc incarnation, at engine.EventID) ([]engine.Published, error) {
	var first uint64
	var body []byte
	err := r.queryRow(ctx,
		`SELECT first_index, body FROM events WHERE incarnation = ? AND (last_index, last_ordinal) > (?, ?)
		ORDER BY last_index, last_ordinal LIMIT 1`, inc.n, at.Index, at.Ordinal).Scan(&first, &body)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return unpackBlock(inc.name, first, body)
}

// FindEvent returns an event by its ID, or nil if the history does not have it.
func (h *History) FindEvent(ctx context.Context, id engine.EventID) (out *engine.Published, err error) {
	err = h.withReader(ctx, func(ctx context.Context, r *reader) error {
		incarnations, err := r.incarnations(ctx, id.Incarnation)
		if err != nil || len(incarnations) == 0 || incarnations[0].name != id.Incarnation {
			return err
		}
		before := id
		before.Ordinal--
		if before.Ordinal < 0 {
			before.Index, before.Ordinal = before.Index-1, 1<<31-1
		}
		block, err := r.blockAfter(ctx, incarnations[0], before)
		for i := range block {
			if block[i].ID == id {
				out = &block[i]
			}
		}
		return err
	})
	return out, err
}
