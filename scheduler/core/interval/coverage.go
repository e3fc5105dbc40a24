package interval

import (
	"slices"
	"sort"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// MaxSpans is how many separate spans of complete intervals a job remembers. The oldest ones go first.
const MaxSpans = 1000

// KnownSince returns the start of the earliest interval that is known to have had a run, 0 if there is none.
func KnownSince(c *record.Coverage) int64 {
	if c.GetSince() == 0 && len(c.GetSpans()) > 0 {
		return c.Spans[0].Since
	}
	return c.GetSince()
}

// SpanAt returns the span of complete intervals that contains an instant, nil if there is none.
func SpanAt(c *record.Coverage, instant int64) *record.Span {
	spans := c.GetSpans()
	i := sort.Search(len(spans), func(i int) bool { return spans[i].Through >= instant })
	if i < len(spans) && spans[i].Since < instant {
		return spans[i]
	}
	return nil
}

// SetComplete records whether the intervals in (since, through] are complete. It does not modify the old spans.
func SetComplete(c *record.Coverage, since, through int64, complete bool) {
	// The spans from first up to end touch or overlap the range.
	first := sort.Search(len(c.Spans), func(i int) bool { return c.Spans[i].Through >= since })
	end := sort.Search(len(c.Spans), func(i int) bool { return c.Spans[i].Since > through })
	low, high := since, through
	if first < end {
		low, high = min(low, c.Spans[first].Since), max(high, c.Spans[end-1].Through)
	}
	middle := []*record.Span{{Since: low, Through: high}}
	if !complete {
		middle = slices.DeleteFunc([]*record.Span{{Since: low, Through: since}, {Since: through, Through: high}},
			func(s *record.Span) bool { return s.Since == s.Through })
	}
	c.Spans = slices.Concat(c.Spans[:first], middle, c.Spans[end:])
	if len(c.Spans) > MaxSpans {
		c.Spans = c.Spans[len(c.Spans)-MaxSpans:]
		c.Since = c.Spans[0].Since
	}
}

// Gaps returns the ranges in (since, through] that none of some spans covers, in order. It sorts the spans.
func Gaps(spans []*record.Span, since, through int64) (gaps []*record.Span) {
	sort.Slice(spans, func(i, j int) bool { return spans[i].Since < spans[j].Since })
	for _, s := range spans {
		if end := min(s.Since, through); end > since {
			gaps = append(gaps, &record.Span{Since: since, Through: end})
		}
		since = max(since, s.Through)
	}
	if since < through {
		gaps = append(gaps, &record.Span{Since: since, Through: through})
	}
	return gaps
}
