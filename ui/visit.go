package ui

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/gorilla/mux"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/client/inprocess"
	"github.com/perigee-sched/perigee/internal/staleness"
)

// visit is a request for a page, with the visitor who made it.
type visit struct {
	*client.Client // calls the API as the visitor
	Who            *api.Caller

	ui      *Server
	r       *http.Request
	session *session
	// key is the same for visitors with the same permissions.
	key      string
	specs    map[string]*api.Spec // see cachedSpec
	warnings warningCollector
	stale    atomic.Pointer[string] // the warning, if a response was stale
}

// transport returns the transport for API requests on behalf of r.
func (s *Server) transport(r *http.Request) http.RoundTripper {
	return inprocess.Transport{API: s.API, Parent: r}
}

// newClient returns an API client that uses a token.
func newClient(transport http.RoundTripper, token string, allowStale bool) *client.Client {
	c, err := client.New("http://perigee", client.WithToken(token), client.WithUserAgent("perigee-ui"),
		client.WithPatience(0), client.WithStaleReads(allowStale),
		client.WithHTTPClient(&http.Client{Transport: transport}))
	if err != nil {
		panic(err) // the address is a constant
	}
	return c
}

// newVisit identifies the visitor who made a request. An error comes from the API. The returned visit is
// never nil.
func (s *Server) newVisit(r *http.Request) (*visit, error) {
	v := &visit{ui: s, r: r, session: s.sessions.open(r), specs: map[string]*api.Spec{}}
	token := ""
	if v.session != nil {
		token = v.session.Token
	}
	warn := func(text string) { v.stale.Store(&text) }
	v.warnings.next = staleness.Transport{Base: s.transport(r), Warn: warn, WarnMesos: warn}
	// A page takes many reads, and updates itself. Only an action, and the page with its result, need the newest state.
	showsResult := len(r.CookiesNamed(noteCookie)) > 0
	v.Client = newClient(&v.warnings, token, r.Method == http.MethodGet && !showsResult)
	if v.session == nil && s.sessions.isUnreadable(r) {
		return v, &api.Problem{
			Status: http.StatusServiceUnavailable,
			Title:  "This scheduler is starting",
			Detail: sentence(errNoSecret.Error()),
		}
	}
	who, err := v.Caller(r.Context())
	if hasStatus(err, http.StatusUnauthorized) && v.session != nil &&
		errors.Is(v.session.refreshErr, access.ErrUnavailable) {
		return v, &api.Problem{
			Status: http.StatusServiceUnavailable,
			Title:  "Your session cannot be renewed now",
			Detail: sentence(v.session.refreshErr.Error()),
		}
	}
	if err != nil {
		return v, err
	}
	v.Who = who
	v.key = who.ID
	return v, nil
}

func (v *visit) ctx() context.Context { return v.r.Context() }

// optionalTimeout is how long a page waits for data that it can do without.
const optionalTimeout = 3 * time.Second

// optional makes a read whose result a page can do without.
func optional[In, Out any](v *visit, read func(context.Context, In) (Out, error), in In) (Out, error) {
	ctx, cancel := context.WithTimeout(v.ctx(), optionalTimeout)
	defer cancel()
	return read(ctx, in)
}

// StaleWarning returns the banner of a page whose data no leader or no Mesos master has confirmed, or "".
func (v *visit) StaleWarning() string {
	if warning := v.stale.Load(); warning != nil {
		return sentence(*warning)
	}
	return ""
}

// arg returns a variable from the page's path, and query one from its query string.
func (v *visit) arg(name string) string   { return mux.Vars(v.r)[name] }
func (v *visit) query(name string) string { return v.r.URL.Query().Get(name) }

// job returns the job in the page's path, as team/stage/name, or "".
func (v *visit) job() string {
	if v.arg("name") == "" {
		return ""
	}
	return v.arg("team") + "/" + v.arg("stage") + "/" + v.arg("name")
}

// May reports whether the visitor has the role for an operation of the API on a job, or, if job is "", in any team. It
// guards forms, and the choice of rows for them. Whether an object allows an action is in its api.Actions.
func (v *visit) May(operation, job string) bool {
	if v.Who == nil {
		return false
	}
	if v.Who.Everything {
		return true
	}
	p, role := v.principal(), v.ui.Role(operation)
	if job == "" {
		return p.MaySomewhere(role)
	}
	return p.MayJob(role, job)
}

func (v *visit) principal() (p access.Principal) {
	for _, g := range v.Who.Grants {
		if role, err := access.ParseRole(g.Role); err == nil {
			p.Grants = append(p.Grants, access.Grant{Role: role, Team: g.Team, Stages: g.Stages})
		}
	}
	return p
}

// problemText returns the message of an API error.
func problemText(err error) string {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return p.Error()
	}
	return err.Error()
}

// sentence formats an error's text as a complete sentence.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	text = strings.TrimSuffix(text, ".") + "."
	if word, _, _ := strings.Cut(text, " "); strings.Contains(word, "/") { // the name of a job
		return text
	}
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
}

// PathWith returns the current page's address with one query parameter changed, or removed if value is "".
func (v *visit) PathWith(name, value string) string {
	q := v.r.URL.Query()
	q.Set(name, value)
	if value == "" {
		q.Del(name)
	}
	return strings.TrimSuffix(v.r.URL.EscapedPath()+"?"+q.Encode(), "?")
}

// Address returns the address of the current page, or of the start page if it is the response to a form.
func (v *visit) Address() string {
	if v.r.Method != http.MethodGet {
		return "/ui"
	}
	return v.r.URL.RequestURI()
}

// Within reports whether the current page belongs to a section of the site.
func (v *visit) Within(section string) bool {
	current := strings.Replace(v.r.URL.Path, "/ui/tasks/", "/ui/jobs/", 1)
	return current == section || section != "/ui" && strings.HasPrefix(current, section+"/")
}
