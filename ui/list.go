package ui

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// Pages read paginated lists only through the functions in this file, and follow their rows with the template
// "list-end". TestLists_AreReadAndEndedInOneWay checks both.

const (
	rowsPerPage  = 100
	maxPageLimit = 1000 // of the API
	// fillTimeout is how long a page continues to read if the API's pages are short, since a filter selects few rows.
	fillTimeout = 2 * time.Second
)

// list is the part of a list that a page shows.
type list[T any] struct {
	Listed []T
	listEnd
}

// listEnd says what a list leaves out, and how to get it. It is zero if the list is complete.
type listEnd struct {
	Remark  string
	Links   []nextStep
	Missing []string          // sentences about sources that could not be read
	Invalid map[string]string // errors of filters, by their name in the address
	total   int               // rows on all pages; 0 if that is not known
}

// IsComplete reports whether the page shows the whole list.
func (e listEnd) IsComplete() bool {
	return e.Remark == "" && len(e.Links)+len(e.Missing)+len(e.Invalid) == 0
}

// IsEmpty reports whether the list is known to have no rows. Only then may a page say so.
func (l list[T]) IsEmpty() bool { return len(l.Listed) == 0 && l.IsComplete() }

// Count returns the number of rows on all pages, for a heading, or 0 if that is not known.
func (l list[T]) Count() int {
	if l.IsComplete() {
		return len(l.Listed)
	}
	return l.total
}

// pageReader returns up to limit rows from a cursor on. With an error, it may return the rows that are known.
type pageReader[T any] func(cursor string, limit int) (*api.Page[T], error)

// readPage returns the page of a list whose cursor is in a parameter of the address. A bad filter and a history that
// is unavailable are no errors: the list's end reports them.
func readPage[T any](v *visit, param string, size int, read pageReader[T]) (list[T], error) {
	l, next, err := fill(v.query(param), size, read)
	isFirst := v.query(param) == ""
	if !isFirst {
		l.Links = append(l.Links, nextStep{"First page", v.PathWith(param, "")})
	}
	switch {
	case next != "" && len(l.Listed) == 0:
		l.Remark = "The search is not finished, and has found nothing so far."
	case next != "":
		l.Remark = "More may follow."
	case !isFirst && len(l.Missing)+len(l.Invalid) == 0:
		l.Remark = "This is the end of the list."
	}
	if next != "" {
		l.Links = append(l.Links, nextStep{"Next page", v.PathWith(param, next)})
	}
	return l, err
}

// readFirst returns the beginning of a list. If there is more, it links to the page that has all.
func readFirst[T any](size int, all nextStep, read pageReader[T]) (list[T], error) {
	l, next, err := fill("", size, read)
	if next != "" {
		l.Links = []nextStep{all}
	}
	return l, err
}

// readAll returns all rows of a list that is known to be short.
func readAll[T any](read pageReader[T]) (all []T, err error) {
	for cursor := ""; ; {
		page, err := read(cursor, maxPageLimit)
		if err != nil {
			return nil, err
		}
		all, cursor = append(all, page.Items...), page.Next
		if cursor == "" {
			return all, nil
		}
	}
}

// readSample returns up to size rows for a page that draws a conclusion from them, and whether they are all.
func readSample[T any](size int, read pageReader[T]) (rows []T, isAll bool, err error) {
	l, next, err := fill("", size, read)
	return l.Listed, err == nil && next == "" && l.IsComplete(), err
}

// fill reads until it has size rows, and returns the cursor of the rest.
func fill[T any](cursor string, size int, read pageReader[T]) (l list[T], next string, err error) {
	for deadline := time.Now().Add(fillTimeout); ; {
		page, err := read(cursor, size-len(l.Listed))
		if page != nil {
			l.Listed = append(l.Listed, page.Items...)
		}
		if err != nil {
			err = l.explain(err)
			return l, "", err
		}
		cursor = page.Next
		if cursor == "" || len(l.Listed) >= size || time.Now().After(deadline) {
			return l, cursor, nil
		}
	}
}

// explain notes an error that the page can report in place of rows, and returns any other.
func (e *listEnd) explain(err error) error {
	p, isProblem := errors.AsType[*api.Problem](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		e.lacksHistory("it is not responding")
	case !isProblem:
		return err
	case p.Type == api.ProblemHistoryUnavailable || p.Type == api.ProblemNoHistory:
		e.lacksHistory(p.Detail)
	case p.Status == http.StatusUnprocessableEntity && len(p.Errors) > 0:
		e.Invalid = filterErrors(p)
	default:
		return err
	}
	return nil
}

func (e *listEnd) lacksHistory(why string) {
	e.Missing = append(e.Missing, sentence("What only the history has is missing here: "+why))
}

// filterErrors returns the messages about the parameters of a request, by their name.
func filterErrors(p *api.Problem) map[string]string {
	byName := map[string]string{}
	for _, e := range p.Errors {
		byName[strings.TrimPrefix(e.Location, "query.")] = asStatement(strings.ReplaceAll(e.Message, "query.", ""))
	}
	return byName
}

// historyReader returns a page of the history or the audit log.
type historyReader[T any] func(context.Context, api.HistoryFilter) (*api.HistoryPage[T], error)

// readHistory is readPage for a list of history. Its end also reports what the history has failed to record.
func readHistory[T any](
	ctx context.Context, v *visit, param string, f api.HistoryFilter, read historyReader[T],
) (list[T], error) {
	var extent api.HistoryExtent
	l, err := readPage(v, param, f.Limit, func(cursor string, limit int) (*api.Page[T], error) {
		f.Cursor, f.Limit = cursor, limit
		page, err := read(ctx, f)
		if err != nil {
			return nil, err
		}
		extent = page.History
		return withoutExtent(page, nil)
	})
	if extent.Problem != "" && len(l.Missing) == 0 {
		l.Missing = append(l.Missing, sentence("This list may be incomplete: "+extent.Problem))
	}
	if len(extent.Gaps) > 0 {
		l.Missing = append(l.Missing, fmt.Sprintf("The history has %s in this period, the last until %s. "+
			"`perigee history show` lists them.", english.Plural(len(extent.Gaps), "gap", "gaps"),
			extent.Gaps[0].To.UTC().Format("2006-01-02 15:04 MST")))
	}
	return l, err
}

// withoutExtent converts the result of a read of history for a pageReader.
func withoutExtent[T any](page *api.HistoryPage[T], err error) (*api.Page[T], error) {
	if err != nil {
		return nil, err
	}
	return &api.Page[T]{Items: page.Items, Next: page.Next}, nil
}

// slicePage returns the page of rows that the API has sent all at once.
func slicePage[T any](v *visit, param string, size int, all []T) list[T] {
	l, _ := readPage(v, param, size, sliceReader(all)) // that reader does not fail
	l.total = len(all)
	return l
}

// sliceReader reads rows from memory. Its cursors are indexes.
func sliceReader[T any](all []T) pageReader[T] {
	return func(cursor string, limit int) (*api.Page[T], error) {
		from, _ := strconv.Atoi(cursor) // any other text is the first page
		from = min(max(from, 0), len(all))
		to := min(from+limit, len(all))
		page := &api.Page[T]{Items: all[from:to]}
		if to < len(all) {
			page.Next = strconv.Itoa(to)
		}
		return page, nil
	}
}

// leftOut returns the end of a list that has no further pages, but omits n rows. advice says how to get them.
func leftOut(n int, one, many, advice string) listEnd {
	if n <= 0 {
		return listEnd{}
	}
	return listEnd{Remark: strings.TrimSpace(english.Plural(n, one+" is", many+" are") + " not shown. " + advice)}
}

// cutOff is leftOut for a list whose length is not known.
func cutOff(isCut bool, note string) listEnd {
	if !isCut {
		return listEnd{}
	}
	return listEnd{Remark: note}
}

// filtered returns a reader of the rows that a filter keeps, for a list that the API cannot filter.
func filtered[T any](read pageReader[T], keeps func(T) bool) pageReader[T] {
	return func(cursor string, _ int) (*api.Page[T], error) {
		page, err := read(cursor, rowsPerPage) // a limit of the few rows that the page lacks would take many reads
		if page != nil {
			page.Items = slices.DeleteFunc(slices.Clone(page.Items), func(row T) bool { return !keeps(row) })
		}
		return page, err
	}
}

// pastCursor begins the cursors of a list where it continues in history.
const pastCursor = "history:"

func pastCursorOf(next string) string {
	if next == "" {
		return ""
	}
	return pastCursor + next
}

// continueInHistory makes history follow the last page of the live state.
func continueInHistory[T any](page *api.Page[T], err error) (*api.Page[T], error) {
	if err == nil && page.Next == "" {
		page.Next = pastCursor
	}
	return page, err
}

// endWithoutHistory returns the result of a failed read of history. If the scheduler keeps none, nothing is missing.
func endWithoutHistory[T any](err error) (*api.Page[T], error) {
	if isWithoutHistory(err) {
		return &api.Page[T]{}, nil
	}
	return nil, err
}

func isWithoutHistory(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && p.Type == api.ProblemNoHistory
}
