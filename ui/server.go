package ui

import (
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/ui/manual"
)

// Options configure a Server. API is required.
type Options struct {
	// API serves the HTTP API of this scheduler.
	API http.Handler
	// OpenAPI returns the description of that API. The manual needs it.
	OpenAPI func() ([]byte, error)
	// Cluster is the name of the cluster, which every page and confirmation shows.
	Cluster string
	// Secret returns the key that seals sessions, which all schedulers of the cluster share. It returns
	// nil until the key is known.
	Secret func() []byte
	// Loaded waits until this scheduler has read its journal. Until then, nobody can be identified.
	Loaded func(ctx context.Context) error
	// Role returns the role required for an operation of the API.
	Role func(operation string) access.Role
	// Changes calls changed for each event until ctx ends. Live pages depend on it.
	Changes func(ctx context.Context, changed func(Change))
	// ParseSpec reads the text of the editor for a job, as a job file is read. Mistakes are the Errors of an
	// *api.Problem.
	ParseSpec func(job, text string) (*api.Spec, error)
	// SignOuts stores ended sessions. Without it, signing out only deletes the cookie.
	SignOuts SignOuts
	// Issuer signs in visitors without a token. It may be nil.
	Issuer Issuer
	// TLS is set if browsers reach the server over HTTPS.
	TLS bool
	// BasePath is the path prefix under which browsers reach the server, such as /perigee; "" if there is none.
	// Requests arrive without it.
	BasePath string
	Log      *slog.Logger
	Now      func() time.Time
}

// Server serves the pages under /ui.
type Server struct {
	Options
	router      *mux.Router
	links       *strings.Replacer // see addBasePath
	templates   templates
	sessions    sessions
	refreshes   refreshCache
	submissions submissionLog
	hub         *liveHub
	manual      *manual.Handler
	actions     map[string][]*action // by route of the object
}

// New returns a Server.
func New(o Options) (*Server, error) {
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Loaded == nil {
		o.Loaded = func(context.Context) error { return nil }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	s := &Server{
		Options: o, router: mux.NewRouter(), links: newLinkReplacer(o.BasePath), actions: map[string][]*action{},
	}
	s.sessions = sessions{secret: o.Secret, secure: o.TLS, basePath: o.BasePath, now: o.Now, signOuts: o.SignOuts}
	s.refreshes.byKey = map[[sha256.Size]byte]*tokenExchange{}
	s.submissions.byKey = map[string]*loggedSubmission{}
	s.hub = newLiveHub(s)
	s.manual = manual.NewHandler(o.OpenAPI)
	s.templates = newTemplates(s)
	s.addRoutes()
	return s, nil
}

// addRoutes registers all pages and actions.
func (s *Server) addRoutes() {
	s.router.HandleFunc("/ui/static/{version}/{file}", s.serveStatic).Methods(http.MethodGet)
	s.router.HandleFunc("/ui/live", s.handleLive).Methods(http.MethodGet)
	s.router.HandleFunc("/ui/sign-in", s.signIn).Methods(http.MethodGet, http.MethodPost)
	if s.Issuer != nil {
		s.router.HandleFunc(issuerPath, s.handleIssuerSignIn).Methods(http.MethodGet)
		s.router.HandleFunc(returnPath, s.handleIssuerCallback).Methods(http.MethodGet)
	}
	s.router.HandleFunc("/ui/sign-out", s.signOut).Methods(http.MethodPost)
	s.router.HandleFunc("/ui/theme", s.setTheme).Methods(http.MethodPost)
	s.router.HandleFunc("/ui/", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, strings.TrimSuffix("/ui?"+r.URL.RawQuery, "?"), http.StatusMovedPermanently)
	})
	s.addAllActions() // before the pages, whose routes may match the path of an action
	s.addNowPages()
	s.addJobPages()
	s.addDeployPages()
	s.addDeployGroupPages()
	s.addEditPages()
	s.addRunPages()
	s.addWorkflowPages()
	s.addPoolPages()
	s.addVolumePages()
	s.addQueuePages()
	s.addRepositoryPages()
	s.addTaskPages()
	s.addOutputPages()
	s.addClusterPages()
	s.addTeamPages()
	s.addSecretPages()
	s.addIdentityPages()
	s.addHistoryPages()
	s.addAdminPages()
	s.addLogPages()
	s.addSearchPages()
	s.router.NotFoundHandler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.fail(w, r, &api.Problem{
			Status: http.StatusNotFound, Title: "Not found", Detail: "There is no page " + r.URL.Path + ".",
		})
	})
}

// Owns reports whether a request is for the web interface: paths under /ui, the manual, and / if it comes from
// a browser.
func Owns(r *http.Request) bool {
	return r.URL.Path == "/ui" || strings.HasPrefix(r.URL.Path, "/ui/") || manual.Owns(r.URL.Path) ||
		r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html")
}

// contentSecurityPolicy is the Content-Security-Policy of all pages. It allows only the site's own files, no inline
// scripts or styles, and no embedding in frames.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
	"media-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// maxFormSize is the maximum size of a form, in bytes. The editor submits a URL-encoded spec of up to 128 KiB, and the
// log page the log positions of all tasks.
const maxFormSize = 512 << 10

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, maxFormSize)
	if s.BasePath != "" {
		w = redirectRewriter{w, s.BasePath}
	}
	if r.URL.Path == "/" {
		http.Redirect(w, r, "/ui", http.StatusFound)
		return
	}
	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store") // static files override this
	if err := http.NewCrossOriginProtection().Check(r); err != nil {
		http.Error(w, "A page of another site may not write here.", http.StatusForbidden)
		return
	}
	if manual.Owns(r.URL.Path) { // needs no journal, so that runbooks can be read during an outage
		s.manual.ServeHTTP(w, r)
		return
	}
	if !strings.HasPrefix(r.URL.Path, "/ui/static/") {
		s.awaitLoaded(r.Context())
		r = s.withSession(w, r)
	}
	s.router.ServeHTTP(w, r)
}

// loadTimeout is how long a request waits for a scheduler that is starting.
const loadTimeout = 10 * time.Second

// awaitLoaded delays a request until this scheduler can read sessions, so that a restart neither signs visitors out nor
// loses their forms. After loadTimeout, the request proceeds and gets an error page.
func (s *Server) awaitLoaded(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	_ = s.Loaded(ctx)
}

// Run updates live pages until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	defer s.hub.close()
	s.Changes(ctx, s.hub.invalidate)
	return nil
}

// fail shows an error as a page, or asks the visitor to sign in.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	if redirect := new(redirectError); errors.As(err, &redirect) {
		http.Redirect(w, r, redirect.path, http.StatusSeeOther)
		return
	}
	var p *api.Problem
	if !errors.As(err, &p) {
		s.Log.Error("a page failed", "path", r.URL.Path, "error", err)
		p = &api.Problem{Status: http.StatusInternalServerError, Title: "This page failed", Detail: err.Error()}
	}
	if p.Status == http.StatusUnauthorized {
		if wantsContentOnly(r) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if r.Method == http.MethodPost {
			s.render(w, &visit{r: r, ui: s}, http.StatusUnauthorized, "signed-out", "You are signed out",
				s.signInPath(r, "/ui"))
			return
		}
		http.Redirect(w, r, s.signInPath(r, r.URL.RequestURI()), http.StatusSeeOther)
		return
	}
	transient := p.Status == http.StatusServiceUnavailable && r.Method == http.MethodGet && !wantsContentOnly(r)
	if transient {
		w.Header().Set("Refresh", "2")
	}
	v, _ := s.newVisit(r)
	s.render(w, v, max(p.Status, http.StatusBadRequest), "error", p.Title, struct {
		*api.Problem
		Passing bool // the error is transient, so the page reloads itself
	}{p, transient})
}
