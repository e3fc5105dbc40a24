package history

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/historyfilter"
)

// ListEvents returns the events that match a filter, newest first, and the cursor of the next page, or ""
// if this is the last.
func (h *History) ListEvents(
	ctx context.Context, f api.HistoryFilter,
) (out []engine.Published, next string, err error) {
	err = h.withReader(ctx, func(ctx context.Context, r *reader) (err error) {
		out, next, err = r.listEvents(ctx, f)
		return err
	})
	return out, next, err
}

const (
	// blocksPerQuery is the number of blocks that one query reads, and maxBlocks the limit for one page.
	blocksPerQuery = 16
	maxBlocks      = 2_000
)

// position is where a page of events begins: before event i of the block with key k, or in an
// earlier block if i is 0.
type position struct {
	k int64
	i int
}

func (p position) String() string { return strconv.FormatInt(p.k, 10) + "." + strconv.Itoa(p.i) }

func parsePosition(s string) (position, error) {
	if s == "" {
		return position{k: maxKey}, nil
	}
	k, i, _ := strings.Cut(s, ".")
	n, err1 := strconv.ParseInt(k, 10, 64)
	m, err2 := strconv.Atoi(i)
	if err1 != nil || err2 != nil || n < 0 || m < 0 {
		return position{}, errCursor
	}
	return position{n, m}, nil
}

// eventBlock is a stored block of events.
type eventBlock struct {
	k           int64
	incarnation string
	first       uint64
	body        []byte
}

func (r *reader) listEvents(ctx context.Context, f api.HistoryFilter) (out []engine.Published, next string, err error) {
	pos, err := parsePosition(f.Cursor)
	if err != nil {
		return nil, "", err
	}
	find, matches, none, err := r.planEvents(ctx, f)
	if err != nil || none {
		return nil, "", err
	}
	deadline, examined := time.Now().Add(pageTimeLimit), 0
	for {
		blocks, err := r.readBlocks(ctx, find, pos)
		if err != nil {
			return nil, "", err
		}
		for _, b := range blocks {
			events, err := unpackBlock(b.incarnation, b.first, b.body)
			if err != nil {
				return nil, "", err
			}
			from := len(events)
			if b.k == pos.k {
				from = min(pos.i, from)
			}
			for i := from - 1; i >= 0; i-- {
				if !matches(events[i].Event) {
					continue
				}
				if len(out) == f.Limit {
					return out, position{b.k, i + 1}.String(), nil
				}
				out = append(out, events[i])
			}
			pos = position{k: b.k}
		}
		if examined += len(blocks); len(blocks) < blocksPerQuery {
			return out, "", nil
		}
		if examined >= maxBlocks || time.Now().After(deadline) {
			return out, pos.String(), nil
		}
	}
}

// readBlocks reads the next blocks. The block at the position comes first if it has events left.
func (r *reader) readBlocks(ctx context.Context, f search, pos position) ([]eventBlock, error) {
	if pos.i > 0 {
		pos.k++
	}
	f.to, f.limit = min(f.to, pos.k), blocksPerQuery
	query, args := r.s.searchSQL(f)
	rows, err := r.query(ctx,
		`SELECT e.k, i.name, e.first_index, e.body FROM (`+query+`) AS c JOIN events e ON e.k = c.k
		JOIN incarnations i ON i.n = e.incarnation ORDER BY e.k DESC`, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var out []eventBlock
	for rows.Next() {
		var b eventBlock
		if err := rows.Scan(&b.k, &b.incarnation, &b.first, &b.body); err != nil {
			return nil, err
		}
		out = append(out, b)
	}
	return out, rows.Err()
}

// planEvents returns an index search for the blocks that may contain matching events, and a predicate for the events in
// them. none reports that nothing can match.
func (r *reader) planEvents(
	ctx context.Context, f api.HistoryFilter,
) (p search, matches func(*record.Event) bool, none bool, err error) {
	p = search{table: eventsTable, to: maxKey}
	if !f.From.IsZero() {
		p.from = keyFrom(f.From.UnixMilli() - maxBlockSpan)
	}
	if !f.To.IsZero() {
		p.to = keyFrom(f.To.UnixMilli())
	}
	addGroup := func(terms ...string) { p.groups = append(p.groups, terms) }
	if f.Agent != "" {
		addGroup(hashTerm(agentPrefix, f.Agent), hashTerm(hostPrefix, f.Agent))
	}
	for kind, text := range map[string]string{actorPrefix: f.Actor, taskPrefix: f.Task, objectPrefix: f.Object} {
		if text != "" {
			addGroup(hashTerm(kind, text))
		}
	}
	if terms := typeTerms(f.Types); len(terms) > 0 {
		addGroup(terms...)
	}
	jobs, none, err := r.jobTerms(ctx, f)
	if len(jobs) > 0 {
		addGroup(jobs...)
	}
	return p, func(e *record.Event) bool { return historyfilter.MatchesEvent(f, e) }, none, err
}

// typeTerms returns the search terms for patterns of event types, or nil if one of the patterns
// needs a full search.
func typeTerms(patterns []string) (out []string) {
	for _, p := range patterns {
		if subject, rest, _ := strings.Cut(p, "."); rest == "*" && !strings.ContainsAny(subject, `*?[\`) ||
			!strings.ContainsAny(p, `*?[\`) {
			out = append(out, hashTerm(typePrefix, p))
			continue
		}
		return nil
	}
	return out
}

// jobTerms returns the search terms for the jobs that a filter selects, or nil if there are too many to
// search for. none reports that no job matches.
func (r *reader) jobTerms(ctx context.Context, f api.HistoryFilter) (out []string, none bool, err error) {
	if !historyfilter.SelectsJobs(f) {
		return nil, false, nil // everyone may see events that belong to no job
	}
	named, err := r.matchingJobs(ctx, f)
	if err != nil || len(named) == 0 || len(named) > maxSelected {
		return nil, len(named) == 0, err
	}
	for _, j := range named {
		out = append(out, hashTerm(jobPrefix, j.name))
	}
	return out, false, nil
}
