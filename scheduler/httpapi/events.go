package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humamux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// eventHandlers handles the stream of events.
type eventHandlers struct{ *handlerDeps }

type eventsInput struct {
	After       string `query:"after" maxLength:"255" doc:"ID of the last event that you processed: the stream continues after it. By default, the stream begins with new events"`
	LastEventID string `header:"Last-Event-ID" maxLength:"255" doc:"The same as after, and takes precedence over it: browsers send it when they reconnect"`
	Team        string `query:"team" doc:"Team whose events are sent"`
	Job         string `query:"job" doc:"Pattern of jobs: web/prod/*"`
	Type        string `query:"type" doc:"Patterns of event types, separated by commas: task.*,deploy.failed"`
	Last        int    `query:"last" minimum:"-1" doc:"Without after: begin with this many past events that match, or with -1 all that the scheduler keeps. The header X-Perigee-Backlog-Omitted counts the earlier ones"`
	From        string `query:"from" maxLength:"64" doc:"With last: only past events from this time on (RFC 3339)"`
}

func (s eventHandlers) followEvents(ctx context.Context, in *eventsInput) (*huma.StreamResponse, error) {
	filter, err := in.filter(callerOf(ctx))
	if err != nil {
		return nil, err
	}
	after, location := in.After, "query.after"
	if in.LastEventID != "" {
		after, location = in.LastEventID, "header.Last-Event-ID"
	}
	if after != "" {
		if _, err := engine.ParseEventID(after); err != nil {
			p := newProblem(http.StatusBadRequest, "%v", err).withKind("invalid")
			p.Errors = []api.ProblemField{{Location: location, Message: "is not an event id", Value: after}}
			return nil, p
		}
	}
	from, err := parseTime("query.from", in.From)
	if err != nil {
		return nil, err
	}
	if after != "" || in.Last != 0 {
		if _, err := s.view(ctx, ReadParams{}); err != nil { // no event is known before the journal is read
			return nil, err
		}
	}
	follower, err := s.Scheduler.Follow(after)
	if err != nil {
		return nil, err
	}
	var past pastEvents
	if after == "" && in.Last != 0 {
		past = selectPast(s.Scheduler.Recent(0), follower.At(), in.Last, func(e *record.Event) bool {
			return !millis(e.At).Before(from) && filter(e)
		})
	}
	return &huma.StreamResponse{Body: func(c huma.Context) {
		r, _ := humamux.Unwrap(c)
		w := writerOf(r.Context())
		defer s.metrics.trackStream(w, "events")()
		ctx, cancel := s.streamContext(r.Context())
		defer cancel()
		e := eventStream{s: s.handlerDeps, w: w, c: callerOf(ctx), control: http.NewResponseController(w),
			filter: filter}
		e.run(ctx, past, follower)
	}}, nil
}

// pastEvents are the events with which a stream begins.
type pastEvents struct {
	events  []engine.Published
	omitted int // earlier events that match too
}

// selectPast returns the last n events that match, or all if n is negative. It leaves those after end to the follower.
func selectPast(kept []engine.Published, end engine.EventID, n int, matches func(*record.Event) bool) pastEvents {
	var past pastEvents
	for _, p := range slices.Backward(kept) {
		if p.ID.Index > end.Index || !matches(p.Event) { // the events of an entry are published together
			continue
		}
		if len(past.events) == n {
			past.omitted++
		} else {
			past.events = append(past.events, p)
		}
	}
	slices.Reverse(past.events)
	return past
}

// maxBufferedBacklog is how many bytes of past events a stream buffers.
const maxBufferedBacklog = 256 << 10

// filter returns a filter for the events of the stream that the caller may see. With a team or a pattern
// of jobs, it excludes events that are not about a job.
func (in *eventsInput) filter(c *caller) (func(*record.Event) bool, error) {
	kinds, audit := []func(string) bool{}, false
	if _, _, _, err := api.ParseJobKey(in.Team + "/any/any"); in.Team != "" && err != nil {
		return nil, invalidInput("query.team", in.Team,
			"is not the name of a team: those are lower-case letters, digits and inner hyphens")
	}
	job, err := jobGlob(in.Job)
	if err != nil {
		return nil, err
	}
	patterns, err := parseTypePatterns(in.Type)
	if err != nil {
		return nil, err
	}
	for _, pattern := range patterns {
		audit = audit || api.AsksForAudit(pattern)
		kind, _ := glob("query.type", pattern) // already validated
		kinds = append(kinds, kind)
	}
	return func(e *record.Event) bool {
		switch {
		case in.Team != "" && !strings.HasPrefix(e.Job, in.Team+"/"), !job(e.Job), !c.seesEvent(e):
			return false
		case in.Job != "" && e.Job == "", // * would match it
			e.Type == api.AuditType && !audit:
			return false
		}
		for _, kind := range kinds {
			if kind(e.Type) {
				return true
			}
		}
		return len(kinds) == 0
	}, nil
}

// eventStream writes events to one client. It buffers only one batch, so a client that cannot keep up loses its
// position in the log, and gets an error when it reconnects.
type eventStream struct {
	s       *handlerDeps
	w       *responseWriter
	c       *caller
	control *http.ResponseController
	filter  func(*record.Event) bool
	out     bytes.Buffer
}

func (e *eventStream) run(ctx context.Context, past pastEvents, follower *engine.Follower) {
	at, backlogEnd := follower.At(), follower.BacklogEnd()
	if at.Incarnation != "" {
		e.w.Header().Set(api.HeaderBacklogEnd, backlogEnd.String())
	}
	if past.omitted > 0 {
		e.w.Header().Set(api.HeaderBacklogOmitted, strconv.Itoa(past.omitted))
	}
	startEventStream(e.w)
	for _, p := range past.events {
		e.write(p)
		if e.out.Len() >= maxBufferedBacklog && !e.flush() {
			return
		}
	}
	e.heartbeat(at)
	notice := e.s.newStaleNotice(e.w)
	var nextHeartbeat time.Time
	for {
		notice.update(&e.out)
		if e.out.Len() > 0 { // events that the filter skips must not postpone the heartbeat
			nextHeartbeat = time.Now().Add(e.s.Heartbeat)
		}
		if !e.flush() || e.w.head {
			return
		}
		waitCtx, cancel := notice.waitContext(ctx, nextHeartbeat)
		events, err := follower.Next(waitCtx)
		cancel()
		switch {
		case ctx.Err() != nil:
			if p := problemCause(ctx); p != nil {
				e.out.WriteString(closingComment(p))
				e.flush()
			}
			return
		case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
			e.heartbeat(at)
			continue
		case err != nil:
			return // the client was too slow
		}
		for _, p := range events {
			at = p.ID
			if e.filter(p.Event) {
				e.write(p)
			} else if at == backlogEnd {
				e.heartbeat(at)
			}
		}
	}
}

// heartbeat keeps the connection alive. It also sends the stream's position, which includes events that
// were filtered out, so that the client resumes there.
func (e *eventStream) heartbeat(at engine.EventID) {
	e.out.WriteString(": heartbeat\n")
	if at.Incarnation != "" {
		e.out.WriteString("id: " + at.String() + "\n")
	}
	e.out.WriteByte('\n')
}

func (e *eventStream) write(p engine.Published) {
	event := e.s.apiEvent(e.c, p)
	data, err := json.Marshal(event)
	if err != nil {
		e.s.Log.Error("cannot encode an event", "id", event.ID, "error", err)
		return
	}
	e.out.WriteString("id: " + event.ID + "\nevent: " + event.Type + "\ndata: ")
	e.out.Write(data)
	e.out.WriteString("\n\n")
}

// flush sends the buffered output. It returns false if the client is gone or too slow.
func (e *eventStream) flush() bool {
	extendDeadline(e.w)
	if _, err := e.w.Write(e.out.Bytes()); err != nil {
		return false
	}
	e.out.Reset()
	return e.control.Flush() == nil
}
