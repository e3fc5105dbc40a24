package httpapi

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"
)

// responseTimeout bounds a request that is not a stream, including its wait for the journal.
const responseTimeout = 60 * time.Second

// baseMiddleware wraps all requests: it sets the common headers, rejects cross-origin writes, handles HEAD as GET,
// records metrics, and recovers from panics.
func (s *handlerDeps) baseMiddleware(next http.Handler) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		w := &responseWriter{ResponseWriter: rw, route: "unmatched", request: r, body: trackBody(r)}
		w.startIndex = s.Scheduler.View().Index
		began := time.Now()
		defer func() { s.metrics.observe(r.Method, w, time.Since(began)) }()
		defer s.recover(w, r)
		setDeadlines(w, began.Add(responseTimeout), began.Add(responseTimeout))
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if s.Access == nil || s.Access.Reads == ReadsOpen {
			s.setRoleHeaders(w)
		}
		if _, err := url.ParseQuery(r.URL.RawQuery); err != nil { // r.URL.Query drops malformed parts silently
			newProblem(http.StatusBadRequest, "the query of the URL cannot be read: %v", err).write(w)
			return
		}
		if err := origins.Check(r); err != nil {
			newProblem(http.StatusForbidden, "writes from another site's page are not allowed: %v", err).write(w)
			return
		}
		r2 := r.WithContext(context.WithValue(r.Context(), writerKey{}, w))
		w.request = r2
		if r.Method == http.MethodHead {
			r2.Method, w.head = http.MethodGet, true
		}
		next.ServeHTTP(w, r2)
	})
}

// recover turns a panic into a 500 response. It re-raises http.ErrAbortHandler, which aborts a response that the client
// would otherwise consider complete.
func (s *handlerDeps) recover(w *responseWriter, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if err, ok := p.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(p)
	}
	if _, isError := p.(error); isError && w.isClientGone { // huma panics if it cannot write a response
		panic(http.ErrAbortHandler)
	}
	s.Log.Error("panic in the API", "method", r.Method, "path", r.URL.Path, "panic", p, "stack", string(debug.Stack()))
	if w.status != 0 {
		panic(http.ErrAbortHandler)
	}
	newProblem(http.StatusInternalServerError, "internal error of the scheduler: see its log").write(w)
}

// recordRoute is middleware that records the path template of the matched route.
func recordRoute(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if route := mux.CurrentRoute(r); route != nil {
			if template, err := route.GetPathTemplate(); err == nil {
				writerOf(r.Context()).route = template
			}
		}
		next.ServeHTTP(w, r)
	})
}

func notFound(w http.ResponseWriter, r *http.Request) {
	errNoRoute(r.URL).withVersions(r).write(w)
}

// methodNotAllowed responds with 405 and the methods that the path supports.
func methodNotAllowed(router *mux.Router) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var allowed []string
		for _, method := range []string{"GET", "PUT", "PATCH", "POST", "DELETE"} {
			probe, match := *r, mux.RouteMatch{}
			probe.Method = method
			if router.Match(&probe, &match) && match.MatchErr == nil && match.Route != nil {
				allowed = append(allowed, method)
			}
		}
		if slices.Contains(allowed, http.MethodGet) {
			allowed = append(allowed, http.MethodHead)
		}
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		newProblem(http.StatusMethodNotAllowed, "%s is not allowed at %s: it has %s",
			r.Method, r.URL.Path, strings.Join(allowed, ", ")).withKind("no-route").withVersions(r).write(w)
	}
}
