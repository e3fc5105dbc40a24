package marathon

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/freshness"
)

// Root is the path prefix of Marathon's API.
const Root = "/marathon"

// writeTimeout bounds the time for which a slow client keeps a snapshot in memory.
const writeTimeout = time.Minute

// Options configure a Server.
type Options struct {
	API    http.Handler // Perigee's own
	Engine *engine.Engine
	// Freshness returns whether the engine's state is current.
	Freshness func() freshness.Verdict
	// ReadsByTeam restricts callers to the apps of the teams and stages in which they have a role.
	ReadsByTeam bool
	// OwnerOf returns the team/stage whose jobs may appear as an app, or "". If it is nil, all jobs may.
	OwnerOf  func(id string) string
	Upstream *Upstream // nil if no Marathon is merged
	Log      *slog.Logger
}

// Server serves the calls below Root, while Run runs.
type Server struct {
	Options
	snapshot atomic.Pointer[snapshot] // nil until all sources have been read
	partial  atomic.Pointer[snapshot] // only Perigee's own apps, for DNS, until the old Marathon has been read
	streams  streamLimiter
	metrics  *metrics
}

// New returns a Server.
func New(o Options) *Server { return &Server{Options: o, metrics: newMetrics()} }

// ProblemOf returns why a job does not appear as its labels ask, or "". s may be nil.
func (s *Server) ProblemOf(job string) string {
	if s != nil {
		if current := s.snapshot.Load(); current != nil {
			return current.byJob[job]
		}
	}
	return ""
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call, serve := "other", serveUnsupported
	// Prometheus ends the path with a slash, and doubles one if the server's URL ends with it.
	switch r.Method + " " + strings.TrimPrefix(path.Clean(r.URL.Path), Root) {
	case "GET /v2/apps":
		call, serve = "apps", s.serveApps
	case "GET /v2/events":
		call, serve = "events", s.serveEvents
	case "GET /ping", "HEAD /ping":
		call, serve = "ping", s.servePing
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	status := http.StatusOK
	if err := serve(w, r); err != nil {
		status = writeError(w, err)
	}
	s.metrics.requests.WithLabelValues(call, strconv.Itoa(status)).Inc()
}

// current returns the newest snapshot, or an error if it may be incomplete or outdated. After an error, load balancers
// keep their backends and try another scheduler.
func (s *Server) current() (*snapshot, error) {
	snap, reason := s.snapshot.Load(), ""
	switch verdict := s.Freshness(); {
	case s.Upstream != nil && s.Upstream.apps.Load() == nil:
		reason = "has not read the old Marathon's apps yet: see its log, or unset marathon.merge.url"
	case snap == nil:
		reason = "has not read its journal yet"
	case verdict.Unconfirmed:
		reason = freshness.UnconfirmedReason
	case verdict.State == freshness.Behind, verdict.Isolated:
		reason = "is cut off from the others, so its list may be outdated"
	default:
		return snap, nil
	}
	return nil, reject(http.StatusServiceUnavailable, "this scheduler %s", reason)
}

func (s *Server) servePing(w http.ResponseWriter, _ *http.Request) error {
	_, err := s.current()
	if err == nil {
		fmt.Fprint(w, "pong")
	}
	return err
}

func serveUnsupported(_ http.ResponseWriter, r *http.Request) error {
	status := http.StatusNotFound // not 501, after which clients avoid the server
	if r.Method != http.MethodGet {
		status = http.StatusMethodNotAllowed
	}
	return reject(status, "Perigee does not support %s %s of Marathon's API, only GET of /v2/apps, /v2/events and "+
		"/ping: use the perigee command or Perigee's own API, and see docs/migrating/marathon-api.md", r.Method, r.URL.Path)
}

func (s *Server) serveApps(w http.ResponseWriter, r *http.Request) error {
	permit, err := s.callAPI(r, listNoEndpoints)
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, permit)
	permit.Close()
	for _, filter := range []string{"id", "label", "cmd"} {
		if r.URL.Query().Has(filter) {
			return reject(http.StatusBadRequest, "Perigee does not filter apps by %s: leave it out", filter)
		}
	}
	sees, err := s.viewerOf(r)
	if err != nil {
		return err
	}
	snap, err := s.current()
	if err != nil {
		return err
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	w.Header().Set("Content-Type", "application/json")
	writeApps(w, snap, sees)
	return nil
}

func writeApps(w io.Writer, snap *snapshot, sees viewer) {
	out := bufio.NewWriterSize(w, 32<<10)
	out.WriteString(`{"apps":[`)
	for i, e := range sees.entries(snap) {
		if i > 0 {
			out.WriteByte(',')
		}
		out.Write(e.json)
	}
	problems := []Problem{}
	for _, p := range snap.problems {
		if sees(path.Dir(p.Job)) {
			problems = append(problems, p)
		}
	}
	text, _ := json.Marshal(problems) // only strings
	fmt.Fprintf(out, `],"perigeeProblems":%s}`+"\n", text)
	_ = out.Flush() // fails if the client has gone
}

// rejection is an error with its HTTP status.
type rejection struct {
	status  int
	Message string `json:"message"`
}

func (r *rejection) Error() string { return r.Message }

func reject(status int, format string, args ...any) error {
	return &rejection{status, fmt.Sprintf(format, args...)}
}

func writeError(w http.ResponseWriter, err error) (status int) {
	r := &rejection{http.StatusInternalServerError, err.Error()}
	errors.As(err, &r)
	switch {
	case r.status >= http.StatusInternalServerError:
		// marathon-lb ignores the status: it tries the next server only if the body is not JSON.
		http.Error(w, r.Message, r.status)
		return r.status
	case r.status == http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", `Bearer realm="perigee"`)
	case r.status == http.StatusMethodNotAllowed:
		w.Header().Set("Allow", http.MethodGet)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(r.status)
	_ = json.NewEncoder(w).Encode(r) // fails if the client has gone
	return r.status
}
