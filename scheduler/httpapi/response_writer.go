package httpapi

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humamux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// responseWriter wraps an http.ResponseWriter and records details for metrics.
type responseWriter struct {
	http.ResponseWriter
	status  int    // 0 until the header is written
	route   string // template of the path
	request *http.Request
	stream  bool // lasts as long as its reader wants
	head    bool // HEAD: streams write no body
	body    *trackedBody

	isClientGone bool // a write has failed

	rerouted      context.Context       // ends when another scheduler should serve this read; nil if none could
	startIndex    uint64                // of the state when the request arrived
	shouldDiscard func(status int) bool // nil outside serveUnless
	discarded     bool                  // the response is not sent
}

// serveUnless calls serve, and returns false if it has discarded the response because of its status.
func (w *responseWriter) serveUnless(shouldDiscard func(status int) bool, serve func()) bool {
	header := maps.Clone(w.Header())
	w.shouldDiscard = shouldDiscard
	defer func() { w.shouldDiscard, w.discarded = nil, false }()
	serve()
	if w.discarded {
		clear(w.Header())
		maps.Copy(w.Header(), header)
	}
	return !w.discarded
}

// discards reports whether the response, which has the given status, is discarded.
func (w *responseWriter) discards(status int) bool {
	if shouldDiscard := w.shouldDiscard; shouldDiscard != nil && w.status == 0 {
		w.shouldDiscard, w.discarded = nil, shouldDiscard(status)
	}
	return w.discarded
}

func (w *responseWriter) WriteHeader(status int) {
	if w.discards(status) {
		return
	}
	if w.status == 0 {
		w.status = status
		if status >= http.StatusBadRequest {
			w.body.drain(w.ResponseWriter, w.request)
		}
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *responseWriter) Write(b []byte) (int, error) {
	if w.discarded {
		return len(b), nil
	}
	if w.status == 0 {
		w.status = http.StatusOK
	}
	n, err := w.ResponseWriter.Write(b)
	w.isClientGone = w.isClientGone || err != nil
	return n, err
}

// Unwrap supports http.ResponseController.
func (w *responseWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// FlushError keeps a proxy's flush from sending 200 in place of a discarded response.
func (w *responseWriter) FlushError() error {
	if w.discarded {
		return nil
	}
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// setIndex sets the header with the index of the state that the response reflects.
func (w *responseWriter) setIndex(v *engine.View) {
	w.Header().Set(api.HeaderIndex, strconv.FormatUint(v.Index, 10))
}

type writerKey struct{}

// writerOf returns the responseWriter of the request that ctx belongs to.
func writerOf(ctx context.Context) *responseWriter {
	w, _ := ctx.Value(writerKey{}).(*responseWriter)
	return w
}

// setDeadlines sets the deadlines for reading a request and writing its response; the zero time means none.
// Recorders in tests have no deadlines.
func setDeadlines(w http.ResponseWriter, read, write time.Time) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(read)
	_ = control.SetWriteDeadline(write)
}

// stream returns a response whose body write produces.
func stream(write func(context.Context, *responseWriter)) *huma.StreamResponse {
	return &huma.StreamResponse{Body: func(c huma.Context) {
		r, _ := humamux.Unwrap(c)
		write(r.Context(), writerOf(r.Context()))
	}}
}

// setBinaryHeaders sets the headers for raw bytes. They keep browsers from guessing the type of a file, whose content
// is not trusted.
func setBinaryHeaders(w *responseWriter) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no")
}

// startEventStream sets the headers for server-sent events.
func startEventStream(w *responseWriter) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no")
	w.WriteHeader(http.StatusOK)
}

// closingComment returns the comment that ends an event stream whose client may no longer read it. It is meant for
// humans; programs get the error when they reconnect.
func closingComment(p *problem) string { return ": " + p.Detail + "\n\n" }

// streamWriteTimeout is how long a stream's client may take to read pending output before it is
// disconnected. It can resume where it was.
const streamWriteTimeout = 20 * time.Second

// extendDeadline gives the client of a stream more time for the next output. It clears the read deadline, which
// would end the request, as the client sends nothing.
func extendDeadline(w *responseWriter) {
	setDeadlines(w, time.Time{}, time.Now().Add(streamWriteTimeout))
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(v) // ignore clients that are gone
}
