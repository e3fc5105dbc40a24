// Package paging reads the pages of a list, and describes what a list leaves out. It is the only part of the command
// line that follows cursors. Package cli prints the items, and the notes on stderr.
package paging

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
)

const (
	// NoLimit is the value of -n that lists everything.
	NoLimit = -1
	// defaultLimit is what -n 0 stands for.
	defaultLimit = 100
	// maxPageItems is the largest page of the API.
	maxPageItems = 1000
	// lookahead is how many items beyond its limit a list requests, to count those that it leaves out.
	lookahead = 100
)

// RaiseLimit is the advice for a list that -n has cut short.
const RaiseLimit = "`-n -1` lists all"

// List is the items that a command shows.
type List[T any] struct {
	Items []T
	Extent
}

// Extent is what a list leaves out. The zero value is that of a complete list.
type Extent struct {
	Omitted int      // how many more items are known to exist
	HasMore bool     // there may be others, which were not counted
	Advice  string   // how to get the items that are left out
	Missing []string // which items are unknown, and why
}

// Notes returns a line for each thing that is left out.
func (e Extent) Notes() []string {
	var count string
	switch {
	case e.Omitted > 0 && e.HasMore:
		count = fmt.Sprintf("at least %d more", e.Omitted)
	case e.Omitted > 0:
		count = fmt.Sprintf("%d more", e.Omitted)
	case e.HasMore:
		count = "more"
	default:
		return e.Missing
	}
	verb := "are"
	if e.Omitted == 1 {
		verb = "is"
	}
	return append([]string{fmt.Sprintf("there %s %s: %s", verb, count, e.Advice)}, e.Missing...)
}

// EmptyMessage returns the text for a list without items: ifComplete, unless items may exist.
func (e Extent) EmptyMessage(ifComplete string) string {
	if len(e.Notes()) > 0 {
		return "Nothing can be listed, but the list is incomplete."
	}
	return ifComplete
}

// Source returns a page of at most limit items. If history is unavailable, it may return those that it knows together
// with the error of HistoryUnavailable.
type Source[T any] func(limit int, cursor string) (*api.Page[T], error)

// Each yields the items of a list, for a search that may stop early. It yields an error last.
func Each[T any](get Source[T]) iter.Seq2[T, error] {
	return client.All(func(cursor string) (*api.Page[T], error) { return get(maxPageItems, cursor) })
}

// All returns all items of a list, or fails.
func All[T any](get Source[T]) ([]T, error) {
	items := []T{}
	for item, err := range Each(get) {
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}

// Count returns how many items the value of -n asks for.
func Count(n int) (int, error) {
	switch {
	case n < NoLimit:
		return 0, exit.Usagef("-n must not be negative, except for -1, which lists all")
	case n == NoLimit:
		return math.MaxInt, nil
	case n == 0:
		return defaultLimit, nil
	}
	return n, nil
}

// First returns the first n items of a list, where n is the value of -n. If the list continues in a history that is
// unavailable, it returns the items before that.
func First[T any](n int, get Source[T]) (List[T], error) {
	n, err := Count(n)
	if err != nil {
		return List[T]{}, err
	}
	l := List[T]{Items: []T{}}
	for cursor := ""; ; {
		page, err := get(min(n-len(l.Items), maxPageItems-lookahead)+lookahead, cursor)
		if err != nil && !isPartial(err, cursor) {
			return List[T]{}, err
		}
		cursor = ""
		if page != nil {
			l.Items = append(l.Items, page.Items...)
			cursor = page.Next
		}
		if err != nil {
			l.Missing = MissingHistory("ones", err)
			cursor = ""
		}
		if len(l.Items) > n {
			l.Omitted, l.HasMore, l.Advice = len(l.Items)-n, cursor != "", RaiseLimit
			l.Items = l.Items[:n]
			return l, nil
		}
		if cursor == "" {
			return l, nil
		}
	}
}

// Merge returns the first n items of several lists, which First has read with the same n, in an order.
func Merge[T any](n int, lists []List[T], compare func(a, b T) int) (List[T], error) {
	n, err := Count(n)
	if err != nil {
		return List[T]{}, err
	}
	all := List[T]{Items: []T{}}
	for _, l := range lists {
		all.Items = append(all.Items, l.Items...)
		all.Omitted += l.Omitted
		all.HasMore = all.HasMore || l.HasMore
		all.Advice = cmp.Or(all.Advice, l.Advice)
		all.Missing = append(all.Missing, l.Missing...)
	}
	all.Missing = slices.Compact(slices.Sorted(slices.Values(all.Missing)))
	slices.SortStableFunc(all.Items, compare)
	if len(all.Items) > n {
		all.Omitted += len(all.Items) - n
		all.Items, all.Advice = all.Items[:n], RaiseLimit
	}
	return all, nil
}

// MissingHistory returns Extent.Missing for items that history has failed to return, or nil if err is nil.
func MissingHistory(items string, err error) []string {
	if err == nil {
		return nil
	}
	return []string{fmt.Sprintf("earlier %s are unknown, since the history is unavailable: %v", items, err)}
}

type historyError struct{ error }

// HistoryUnavailable marks err, which may be nil, as the reason why a page ends with the live state.
func HistoryUnavailable(err error) error {
	if err == nil {
		return nil
	}
	return historyError{err}
}

// isPartial reports whether a list is worth showing although the page at a cursor has failed.
func isPartial(err error, cursor string) bool {
	followsLiveItems := cursor != "" && IsHistoryUnavailable(err)
	return followsLiveItems || errors.As(err, new(historyError))
}

// IsHistoryUnavailable reports whether the scheduler has failed a request because it cannot read the history.
func IsHistoryUnavailable(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && p.Type == api.ProblemHistoryUnavailable
}
