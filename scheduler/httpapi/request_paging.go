package httpapi

import (
	"context"
	"encoding/base64"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

const (
	// defaultPageItems is the default number of items in a page.
	defaultPageItems = 100
	// maxExamined bounds the records examined for a page. If a filter matches few of them, the page is
	// shorter than requested, and the next one continues from there.
	maxExamined = 20_000
	// maxIndexWait is how long a read waits for the requested index.
	maxIndexWait = 2 * time.Second
)

// ReadParams holds the parameter that all reads share.
type ReadParams struct {
	MinIndex uint64 `query:"min_index" doc:"Wait up to 2 s until the response reflects this journal index, as returned in X-Perigee-Index by a write"`
}

func (in ReadParams) minIndex() uint64 { return in.MinIndex }

// view returns the state for a response, and sets the header with its index.
func (s *handlerDeps) view(ctx context.Context, in ReadParams) (*engine.View, error) {
	v := s.Scheduler.View()
	if !v.Loaded {
		return nil, newProblem(http.StatusServiceUnavailable, "this scheduler has not read its journal yet").
			withKind("unavailable").retryAfter(1)
	}
	if v.Index < in.MinIndex {
		waitCtx, cancel := context.WithTimeout(ctx, maxIndexWait)
		defer cancel()
		var err error
		if v, err = s.Scheduler.WaitIndex(waitCtx, in.MinIndex); err != nil {
			return nil, newProblem(http.StatusGatewayTimeout, "index %d is not available yet: this scheduler is at %d",
				in.MinIndex, s.Scheduler.View().Index).withKind("behind").retryAfter(1)
		}
	}
	writerOf(ctx).setIndex(v)
	return v, nil
}

// Paging holds the parameters that all lists share.
type Paging struct {
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"Maximum number of items in the page. A page may have fewer, even none, and still not be the last"`
	Cursor string `query:"cursor" maxLength:"1024" doc:"Cursor of the page, from next of the page before; by default the first page"`
}

func (p Paging) limit() int {
	if p.Limit == 0 {
		return defaultPageItems
	}
	return p.Limit
}

// lastKey returns the last key of the previous page, or "" for the first page.
func (p Paging) lastKey() (string, error) {
	key, err := base64.RawURLEncoding.DecodeString(p.Cursor)
	if err != nil {
		return "", invalidInput("query.cursor", p.Cursor, "is not a cursor: pass next of the previous page unchanged")
	}
	return string(key), nil
}

// cursorOf returns the cursor of the page after a key.
func cursorOf(key string) string { return base64.RawURLEncoding.EncodeToString([]byte(key)) }

// page returns a page of a list. walk yields records in order, with their keys, from the one with the given
// key on, or from the first. pick returns the item for a record, or false to leave it out.
func page[R, T any](
	in Paging, walk func(from string, yield func(key string, r R) bool), pick func(R) (T, bool),
) (*opResponse[api.Page[T]], error) {
	return pageUntil(in, walk, pick, func() bool { return false })
}

// maxPageBytes ends a page of large items before its limit.
const maxPageBytes = 8 << 20

// pageUntil is page for items that may be large. The page ends early once isFull returns true.
func pageUntil[R, T any](in Paging, walk func(from string, yield func(key string, r R) bool), pick func(R) (T, bool),
	isFull func() bool) (*opResponse[api.Page[T]], error) {
	last, err := in.lastKey()
	if err != nil {
		return nil, err
	}
	out, limit, examined := reply(api.Page[T]{Items: []T{}}), in.limit(), 0
	walk(last, func(key string, r R) bool {
		if key == last && examined == 0 { // the last item of the previous page
			return true
		}
		if len(out.Body.Items) >= limit || examined >= maxExamined || isFull() { // and more records follow
			out.Body.Next = cursorOf(last)
			return false
		}
		examined++
		last = key
		if item, ok := pick(r); ok {
			out.Body.Items = append(out.Body.Items, item)
		}
		return true
	})
	return out, nil
}

// singlePage returns a list that always fits on one page.
func singlePage[T any](items []T) *opResponse[api.Page[T]] { return reply(api.Page[T]{Items: items}) }

// linkHistory adds to the last page of a list the path of the job's older items in history, if history is enabled.
func linkHistory[T any](s *handlerDeps, out *opResponse[api.Page[T]], kind, job string) {
	if s.History != nil && out.Body.Next == "" {
		out.Body.Older = "/v1/history/" + kind + "?job=" + job
	}
}
