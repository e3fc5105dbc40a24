package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
)

// EventFilter selects events. Empty fields match everything.
type EventFilter struct {
	Team string
	Job  string // a pattern such as web/prod/*
	Type string // patterns without the prefix dev.perigee., separated by commas: task.*,run.failed
	// After is the ID of the last event seen; the stream continues after it. If it is empty, the stream
	// starts now.
	After string
	// Last begins a stream without After with this many past events, or with -1 all that the scheduler keeps.
	Last int
	// From leaves out those of the past events that are older.
	From time.Time
}

// Events is a stream of events that reconnects after lost connections and failovers. It is not safe for
// concurrent use.
type Events struct {
	client *Client
	filter EventFilter
	stream *stream // nil while disconnected
	opened time.Time
}

// Events opens a stream, which has all events that happen after Events returns. The caller must close it.
func (c *Client) Events(ctx context.Context, f EventFilter) (*Events, error) {
	e := &Events{client: c, filter: f}
	if err := e.connect(ctx); err != nil {
		return nil, err
	}
	return e, nil
}

func (e *Events) connect(ctx context.Context) error {
	e.Close()
	r := request{path: "/v1/events", query: url.Values{}, header: http.Header{}}
	setParam(r.query, "team", e.filter.Team)
	setParam(r.query, "job", e.filter.Job)
	setParam(r.query, "type", e.filter.Type)
	if e.filter.After != "" {
		r.header.Set("Last-Event-ID", e.filter.After)
	} else if e.filter.Last != 0 {
		r.query.Set("last", strconv.Itoa(e.filter.Last))
		if !e.filter.From.IsZero() {
			r.query.Set("from", e.filter.From.Format(time.RFC3339Nano))
		}
	}
	var err error
	e.opened = time.Now()
	e.stream, err = e.client.openStream(ctx, r)
	return err
}

// Close ends the stream.
func (e *Events) Close() {
	if e.stream != nil {
		e.stream.close()
		e.stream = nil
	}
}

// LastID returns the ID of the last event, for EventFilter.After.
func (e *Events) LastID() string { return e.filter.After }

// Omitted returns how many past events match, but were left out because of EventFilter.Last. It must be called before
// Next.
func (e *Events) Omitted() int {
	if e.stream == nil {
		return 0
	}
	n, _ := strconv.Atoi(e.stream.resp.Header.Get(api.HeaderBacklogOmitted)) // absent if there are none
	return n
}

// Next waits for the next event. If the connection is lost, it reconnects and continues after the last
// event. It fails with ctx's error, or with a permanent *api.Problem, such as 410 if events are no longer
// available.
func (e *Events) Next(ctx context.Context) (api.Event, error) {
	for failures := 0; ; failures++ {
		if e.stream != nil {
			event, err := e.next(ctx)
			if err == nil {
				return event, nil
			}
			e.Close()
			if time.Since(e.opened) > reconnectBackoff.Max { // keep backing off if connections end early
				failures = 0
			}
		}
		if retry.Sleep(ctx, reconnectBackoff.Delay(failures)) != nil {
			return api.Event{}, ctx.Err()
		}
		err := e.connect(ctx)
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return api.Event{}, ctx.Err()
		case isPermanent(err):
			return api.Event{}, err
		}
	}
}

// All yields events until Next fails. It yields the error last.
func (e *Events) All(ctx context.Context) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		for {
			event, err := e.Next(ctx)
			if !yield(event, err) || err != nil {
				return
			}
		}
	}
}

// Backlog yields the events that had already happened when the stream was opened. It must be called before Next, which
// continues after them. Unlike Next, it fails if the connection is lost.
func (e *Events) Backlog(ctx context.Context) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		if e.stream == nil {
			yield(api.Event{}, net.ErrClosed)
			return
		}
		for end := e.stream.resp.Header.Get(api.HeaderBacklogEnd); e.filter.After != end; {
			readCtx, cancel := context.WithTimeout(ctx, idleTimeout)
			event, err := e.read(readCtx)
			cancel()
			if err != nil {
				e.Close()
				yield(api.Event{}, fmt.Errorf("read past events: %w", cmp.Or(ctx.Err(), err)))
				return
			}
			if event != nil && !yield(*event, nil) {
				return
			}
		}
	}
}

// next reads one event from the connection.
func (e *Events) next(ctx context.Context) (api.Event, error) {
	for {
		switch event, err := e.read(ctx); {
		case err != nil:
			return api.Event{}, err
		case event != nil:
			return *event, nil
		}
	}
}

// read reads one message, and records its ID. The event is nil for a message without data, by which the server reports
// its position after events that the filter skipped.
func (e *Events) read(ctx context.Context) (event *api.Event, err error) {
	m, err := e.stream.next(ctx)
	if err != nil {
		return nil, err
	}
	if m.data != "" {
		event = new(api.Event)
		if err := json.Unmarshal([]byte(m.data), event); err != nil {
			return nil, fmt.Errorf("read event %s: %w", m.id, err)
		}
		e.client.rewrite(event)
	}
	if m.id != "" {
		e.filter.After = m.id
	}
	return event, nil
}
