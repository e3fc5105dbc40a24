package singularity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/gorilla/mux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/client/inprocess"
	report "github.com/perigee-sched/perigee/migrate"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// Root is the path prefix of Singularity's API.
const Root = "/singularity/api"

// maxBody is the maximum size of a request in bytes. A spec has at most 128 KiB.
const maxBody = 1 << 20

// Options configure a Server.
type Options struct {
	API http.Handler // Perigee's own
	// StageOf returns the team/stage in which the job of a request is found, or created.
	StageOf func(request string) string
	// Checksum returns the SHA-256 of an artifact that a deploy of a job names without one. If it is nil, such deploys
	// are rejected.
	Checksum func(ctx context.Context, job, uri string) (string, error)
	// PublicURL is where users reach this scheduler.
	PublicURL string
	// OwnRole is the scheduler's Mesos role, which a request may require but a job must not name.
	OwnRole string
}

// Server serves the calls below Root.
type Server struct {
	Options
	router *mux.Router
}

type route struct {
	method, path string
	serve        func(*call) (any, error)
}

func routes() []route {
	const request, deploy, task = "/requests/request/{request}", "/deploy/{deploy}", "/{task}"
	const paged = "{metadata:(?:/withmetadata)?}"
	return []route{
		{"POST", "/requests", (*call).saveRequest},
		{"GET", "/requests", (*call).listRequests},
		{"GET", request, (*call).getRequest},
		{"DELETE", request, (*call).removeRequest},
		{"PUT", request + "/scale", (*call).scale},
		{"POST", request + "/pause", (*call).pause},
		{"POST", request + "/unpause", (*call).unpause},
		{"POST", request + "/bounce", (*call).bounce},
		{"POST", request + "/run", (*call).startRun},
		{"POST", "/deploys", (*call).startDeploy},
		{"GET", "/deploys/pending", (*call).listPendingDeploys},
		{"DELETE", "/deploys" + deploy + "/request/{request}", (*call).cancelDeploy},
		{"GET", "/history/request/{request}" + deploy, (*call).getDeployHistory},
		{"GET", "/history/request/{request}/deploys" + paged, (*call).listDeployHistory},
		{"GET", "/history/request/{request}/run/{run}", (*call).getRunHistory},
		{"GET", request + "/run/{run}", (*call).getRunTask},
		{"GET", "/history/request/{request}/tasks" + paged, (*call).listPastTasks},
		{"GET", "/history/request/{request}/tasks/active", (*call).listActiveTasks},
		{"GET", "/history/task" + task, (*call).getTaskHistory},
		{"GET", "/tasks/active", (*call).listAllTasks},
		{"DELETE", "/tasks/task" + task, (*call).killTask},
		{"GET", "/sandbox" + task + "/browse", (*call).browseSandbox},
		{"GET", "/sandbox" + task + "/read", (*call).readSandbox},
		{"GET", "/requests/{state:active|paused}", (*call).listRequests},
		{"GET", "/requests/{list:cooldown|finished|lbcleanup|queued/pending|queued/cleanup}", (*call).listNothing},
		{"PUT", request + "/{name:skip-healthchecks|skipHealthchecks}", (*call).skipHealth},
		{"POST", "/deploys/update", (*call).advanceDeploy},
		{"GET", "/history/tasks" + paged, (*call).listPastTasks},
		{"GET", "/history/request/{request}" + deploy + "/tasks/active", (*call).listActiveTasks},
		{"GET", "/history/request/{request}" + deploy + "/tasks/inactive" + paged, (*call).listPastTasks},
		{"GET", "/history/request/{request}/requests" + paged, (*call).listRequestHistory},
		{"GET", "/tasks/task" + task, (*call).getActiveTask},
		{"GET", "/tasks/active/{name:agent|slave}/{agent}", (*call).listAllTasks},
		{"GET", "/tasks/ids/request/{request}", (*call).listTaskIDs},
		{"GET", "/track/task" + task, (*call).trackTask},
		{"GET", "/track/run/{request}/{run}", (*call).trackRun},
		{"DELETE", request + "/{action:scale|pause}", (*call).keepChange},
		{"GET", "/tasks/scheduled{ids:(?:/ids)?}", (*call).listScheduled},
		{"GET", "/tasks/scheduled/request/{request}", (*call).listScheduled},
		{"GET", "/history/requests/search", (*call).searchRequests},
		{"GET", "/{name:agents|slaves}", (*call).listAgents},
		{"GET", "/state", (*call).getState},
	}
}

// New returns a Server.
func New(o Options) *Server {
	s := &Server{o, mux.NewRouter().UseEncodedPath()}
	for _, route := range routes() {
		s.router.HandleFunc(Root+route.path, func(w http.ResponseWriter, r *http.Request) {
			s.handle(w, r, route.serve)
		}).Methods(route.method)
	}
	s.router.NotFoundHandler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w,
			fmt.Sprintf("Perigee does not support %s %s of Singularity's API: "+
				"docs/reference/singularity-import.md lists the supported calls", r.Method, r.URL.Path), http.StatusNotFound)
	})
	s.router.MethodNotAllowedHandler = s.router.NotFoundHandler
	return s
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = r.Clone(r.Context())
	r.URL.Path, r.URL.RawPath = path.Clean(r.URL.Path), path.Clean(r.URL.RawPath) // clients add slashes
	s.router.ServeHTTP(w, r)
}

// call is one HTTP request from a Singularity client.
type call struct {
	*client.Client // calls Perigee's API as that client
	*Server
	*http.Request

	notes      []report.Note // warnings for the response
	lastDeploy *api.Deploy   // see specOf
}

// handle runs serve with the caller's token, and writes its result as JSON, or its error as plain text.
func (s *Server) handle(w http.ResponseWriter, r *http.Request, serve func(*call) (any, error)) {
	r.Body = http.MaxBytesReader(w, r.Body, maxBody)
	_, token, _ := strings.Cut(r.Header.Get("Authorization"), " ") // after Bearer or Token
	c, err := client.New("http://perigee", client.WithToken(token), client.WithActor(r.URL.Query().Get("user")),
		client.WithUserAgent("singularity"), client.WithPatience(0),
		client.WithStaleReads(r.Method == http.MethodGet), // a list takes many reads
		client.WithHTTPClient(&http.Client{Transport: inprocess.Transport{API: s.API, Parent: r}}))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	current := &call{Client: c, Server: s, Request: r}
	out, err := serve(current)
	if err != nil {
		status, text := statusAndMessage(err)
		http.Error(w, text, status)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(current.withWarnings(out)) // fails if the client has gone
}

// rejection is a client error, with its HTTP status.
type rejection struct {
	status int
	text   string
}

func (r *rejection) Error() string { return r.text }

func reject(status int, format string, args ...any) error {
	return &rejection{status, fmt.Sprintf(format, args...)}
}

// statusAndMessage returns the HTTP status and body for an error. Singularity responds with plain text, which scripts
// print.
func statusAndMessage(err error) (int, string) {
	var (
		rejected *rejection
		p        *api.Problem
	)
	switch {
	case errors.As(err, &rejected):
		return rejected.status, rejected.text
	case errors.As(err, new(migrate.InvalidError)):
		return http.StatusBadRequest, err.Error()
	case !errors.As(err, &p):
		return http.StatusInternalServerError, err.Error()
	}
	text := p.Detail
	for _, e := range p.Errors {
		text += "\n" + strings.TrimPrefix(strings.TrimPrefix(e.Location, "body."), "spec.") + " " + e.Message
	}
	if p.Status == http.StatusUnprocessableEntity {
		return http.StatusBadRequest, text
	}
	return p.Status, text
}

// hasStatus reports whether err maps to an HTTP status.
func hasStatus(err error, status int) bool {
	if err == nil {
		return false
	}
	got, _ := statusAndMessage(err)
	return got == status
}

// decodeBody decodes the JSON body. It accepts unknown fields and an empty body, since clients send both.
func (c *call) decodeBody(out any) error {
	err := json.NewDecoder(c.Body).Decode(out)
	var typeErr *json.UnmarshalTypeError
	switch {
	case err == nil, err.Error() == "EOF":
		return nil
	case errors.As(err, &typeErr):
		return reject(http.StatusBadRequest, "%s wants %s, not a %s", typeErr.Field, typeErr.Type, typeErr.Value)
	}
	return reject(http.StatusBadRequest, "the body is not JSON: %v", err)
}

func (c *call) pathVar(name string) string { return mux.Vars(c.Request)[name] }
