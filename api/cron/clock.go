package cron

import "time"

// span is an interval [start, end) of instants, in Unix seconds, in which a zone's offset from UTC is
// constant. Its clock shows instant + offset, a wall time in seconds since 1970-01-01 00:00 local time.
type span struct{ start, end, offset int64 }

const (
	// endOfTime is the end of an unbounded span.
	endOfTime = 1 << 60
	// twoDays is more than any two clocks differ: the largest change on record is one day, and offsets
	// are between -16 h and +16 h.
	twoDays = 2 * 86400
)

// spanFrom returns a span of loc that starts at instant t. The offset may stay the same at its end:
// sometimes only the zone's abbreviation changes, or nothing at all.
//
// ZoneBounds is only exact near clock changes. Where a zone's table ends and its rule takes
// over, the start may lie in the previous span, so spanFrom ignores the start. On 31 December of a leap
// year the end may be in the past, because ZoneBounds counts 365 days a year.
func spanFrom(loc *time.Location, t int64) span {
	at := time.Unix(t, 0).In(loc)
	_, offset := at.Zone()
	s := span{start: t, end: endOfTime, offset: int64(offset)}
	if _, end := at.ZoneBounds(); !end.IsZero() {
		s.end = end.Unix()
	}
	if s.end <= t {
		s.end = (floorDiv(t, 86400) + 1) * 86400
	}
	return s
}

// next returns the first due instant after t, in Unix seconds.
func (s *Schedule) next(t int64) (int64, bool) {
	if t >= lastInstant {
		return 0, false
	}
	if s.every > 0 {
		return (floorDiv(t, s.every) + 1) * s.every, true
	}
	elapsed := s.hour == allHours
	sp := spanFrom(s.loc, t)
	// lo is the first wall time yet to come, and w the first tick at or after it. The loop follows the
	// spans to find the instant at which the clock shows w.
	lo := t + 1 + sp.offset
	if !elapsed {
		lo = max(lo, s.highWater(t))
	}
	sp.start = t + 1
	for w := s.nextWall(lo); w < never; {
		shown := sp.start + sp.offset
		switch {
		case elapsed && shown < lo: // the clock was turned back, and repeated times count again
			lo = shown
			w = s.nextWall(lo)
			continue
		case w < shown: // the clock jumped over w
			if !elapsed || s.lostInJump(w, shown, sp) {
				return sp.start, true
			}
			lo = shown
			w = s.nextWall(lo)
			continue
		}
		if w-sp.offset < sp.end {
			return w - sp.offset, true
		}
		sp = s.spanTowards(w, sp, t)
	}
	return 0, false
}

// highWater returns the latest wall time that the clock reached in the spans that ended in the two days
// before instant t.
func (s *Schedule) highWater(t int64) int64 {
	mark := int64(-endOfTime)
	for sp := spanFrom(s.loc, t-twoDays); sp.end <= t; sp = spanFrom(s.loc, sp.end) {
		mark = max(mark, sp.end+sp.offset)
	}
	return mark
}

// lostInJump reports whether a clock jump to wall time to, at the start of sp, skipped a tick at or after
// w that no later tick makes up for at the same elapsed time.
func (s *Schedule) lostInJump(w, to int64, sp span) bool {
	gap := sp.offset - spanFrom(s.loc, sp.start-1).offset
	for ; w < to; w = s.nextWall(w + 1) {
		if s.nextWall(w+gap) != w+gap {
			return true
		}
	}
	return false
}

// spanTowards returns the span after sp. If the next tick, at wall time w, is far off, it skips ahead to
// a later span. That is safe because no clock shows w more than two days early, and two days after t no
// time before t can be repeated.
func (s *Schedule) spanTowards(w int64, sp span, t int64) span {
	if near := w - sp.offset - twoDays; sp.end > t+twoDays && near > sp.end {
		return spanFrom(s.loc, near)
	}
	return spanFrom(s.loc, sp.end)
}
