package cron

import (
	"slices"
	"time"
)

// MoreCap is the maximum count that Between returns in more.
const MoreCap = 10_000

// Instants range from the year 1 (time.Time's zero) to 9999 (the last year that RFC 3339 can represent).
const (
	firstInstant = -62135596800
	lastInstant  = 253402300799
)

// Schedule is a parsed expression in a time zone. It is immutable and safe for concurrent use. The zero
// Schedule is not valid; use Parse.
type Schedule struct {
	expr string // as written, with single blanks between fields
	loc  *time.Location

	every  int64  // in seconds; 0 except for @every
	minute uint64 // bit m
	hour   uint32 // bit h
	days   days
}

// allHours is the hour field of schedules that follow elapsed time.
const allHours = 1<<24 - 1

// Next returns the first due instant after the given one, in UTC and on a whole second. It returns the
// zero time if there is none before the year 10000.
func (s *Schedule) Next(after time.Time) time.Time {
	t, ok := s.next(max(after.Unix(), firstInstant))
	if !ok || t > lastInstant {
		return time.Time{}
	}
	return time.Unix(t, 0).UTC()
}

// Between returns the due instants in (after, through] in order, at most limit of them, and how many more
// there are. It stops counting at MoreCap, which then means "at least", so that even years of outage take
// only milliseconds. Adjacent intervals neither repeat nor lose an instant.
func (s *Schedule) Between(after, through time.Time, limit int) (instants []time.Time, more int) {
	for t := s.Next(after); !t.IsZero() && !t.After(through); t = s.Next(t) {
		if len(instants) < limit {
			instants = append(instants, t)
			continue
		}
		if more++; more == MoreCap {
			break
		}
	}
	return instants, more
}

// Latest returns the last due instants in (after, through] in order, at most limit of them. Policies that
// only care about the end of an outage combine it with a count from Between. It costs about ten calls of
// Next per instant, regardless of the interval's length.
func (s *Schedule) Latest(after, through time.Time, limit int) []time.Time {
	low, high := max(after.Unix(), firstInstant), min(through.Unix(), lastInstant)
	var instants []time.Time
	for len(instants) < limit {
		t, ok := s.last(low, high)
		if !ok {
			break
		}
		instants = append(instants, time.Unix(t, 0).UTC())
		high = t - 1
	}
	slices.Reverse(instants)
	return instants
}

// last returns the latest due instant in (after, through]. Because next is monotonic, last can search for
// the last second from which next stays in the interval: backwards from the end in growing steps, then by
// bisection.
func (s *Schedule) last(after, through int64) (int64, bool) {
	stride, low := int64(1), through-1
	last, ok := s.dueBy(max(low, after), through)
	for ; !ok && low > after; last, ok = s.dueBy(max(low, after), through) {
		stride *= 2
		low -= stride
	}
	if !ok || after >= through {
		return 0, false
	}
	for low, high := last, min(low+stride, through); low < high; {
		middle := low + (high-low+1)/2
		if t, ok := s.dueBy(middle, through); ok {
			last, low = t, t
		} else {
			high = middle - 1
		}
	}
	return last, true
}

// dueBy returns the first due instant in (after, through].
func (s *Schedule) dueBy(after, through int64) (int64, bool) {
	t, ok := s.next(after)
	return t, ok && t <= through
}

// Location returns the time zone of the schedule.
func (s *Schedule) Location() *time.Location { return s.loc }

// In returns the same expression in another time zone.
func (s *Schedule) In(zone *time.Location) *Schedule {
	moved := *s
	moved.loc = zone
	return &moved
}

// String returns the expression and its time zone: "30 3 * * * Europe/Berlin".
func (s *Schedule) String() string {
	if s.every > 0 {
		return s.expr
	}
	return s.expr + " " + s.loc.String()
}
