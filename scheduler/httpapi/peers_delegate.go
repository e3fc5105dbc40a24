package httpapi

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

func isWebSocket(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get("Upgrade"), "websocket")
}

func errBehind() *problem {
	return newProblem(http.StatusServiceUnavailable, "this scheduler is behind the leader: retry, or ask another one").
		withKind("unavailable").retryAfter(1)
}

// mayDelegate reports whether a peer could serve a read. Requests take only one hop, so that they cannot loop.
func (s *relay) mayDelegate(r *http.Request) bool {
	isPinned := s.operations.lookup(r).servedBy.pinned
	needsThisProcess := isPinned || isWebSocket(r) || inProcessPrincipal(r.Context()) != nil
	return !needsThisProcess && r.Header.Get(api.HeaderForwardedBy) == ""
}

// delegate lets the peer at an address serve a read, which may be a stream or a long poll. It returns false if it has
// sent no response.
func (s *relay) delegate(w *responseWriter, r *http.Request, address string) bool {
	target, err := url.Parse(address)
	if err != nil || target.Host == "" || !s.mayDelegate(r) {
		return false
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	isStream := r.Header.Get("Accept") == "text/event-stream" || r.URL.Query().Has("follow")
	if isStream {
		w.stream = true
		defer context.AfterFunc(w.rerouted, cancel)()
	}
	setDeadlines(w, time.Time{}, time.Time{}) // the peer has its own
	defer extendDeadline(w)
	watch := func(ctx context.Context) error { return s.awaitSilence(ctx, address) }
	if err := s.proxy(deadlineExtender{w}, r.WithContext(ctx), target, watch); err != nil {
		s.logForwardError(r, target, err)
		return false
	}
	return true
}

// deadlineExtender limits the time for each write of a response, instead of for all of it.
type deadlineExtender struct{ *responseWriter }

func (w deadlineExtender) Write(b []byte) (int, error) {
	extendDeadline(w.responseWriter)
	defer setDeadlines(w, time.Time{}, time.Time{}) // HTTP/2 would reset an idle stream
	n, err := w.responseWriter.Write(b)
	if err != nil {
		return n, err
	}
	return n, http.NewResponseController(w).Flush()
}
