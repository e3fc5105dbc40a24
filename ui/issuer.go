package ui

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api/access"
)

// Issuer signs visitors in with an existing account, using OpenID Connect's authorization code flow with
// PKCE. Its errors are shown to visitors.
type Issuer interface {
	// Name is the issuer's name for visitors.
	Name() string
	// Begin returns the URL at which a visitor signs in. The issuer then redirects to returnTo with an authorization
	// response and the state.
	Begin(returnTo, state, nonce, verifier string) (address string, err error)
	// Finish exchanges an authorization response for an ID token, which the API accepts, and a refresh token if the
	// issuer provides one.
	Finish(
		ctx context.Context, response url.Values, returnTo, nonce, verifier string,
	) (token, refresh string, err error)
	// Refresh exchanges a refresh token for new tokens of the same user. Its error wraps access.ErrUnavailable if the
	// issuer neither accepted nor rejected the token.
	Refresh(ctx context.Context, token, refresh string) (newToken, newRefresh string, err error)
}

const (
	issuerPath = "/ui/sign-in/issuer"
	returnPath = "/ui/sign-in/return"
	// signInTimeout is how long a visitor may take to sign in at the issuer.
	signInTimeout = 10 * time.Minute
	// maxReturnPath limits the path to return to, in bytes, because browsers drop long cookies.
	maxReturnPath = 1500
)

// signInAttempt is a sign-in in progress at the issuer. It is stored in the browser, so that any scheduler can complete
// it. Each attempt has its own cookie, named after its state, because several tabs may sign in concurrently when a
// session has ended.
type signInAttempt struct {
	To       string    `json:"to"`
	Nonce    string    `json:"n"`
	Verifier string    `json:"v"`
	Since    time.Time `json:"s"`
}

func (s *Server) attemptCookie(state string) string {
	return s.sessions.cookieName() + "-sign-in-" + state
}

// callbackURL returns the URL to which the issuer redirects visitors. It has the host name that the visitor
// uses, since the cookies belong to that.
func (s *Server) callbackURL(r *http.Request) string {
	scheme := "http"
	if s.TLS {
		scheme = "https"
	}
	return (&url.URL{Scheme: scheme, Host: r.Host, Path: s.BasePath + returnPath}).String()
}

// handleIssuerSignIn sends a visitor to the issuer. It uses a page that navigates there instead of a redirect,
// because the content security policy blocks redirects to other sites after a form was submitted, such as
// a search.
func (s *Server) handleIssuerSignIn(w http.ResponseWriter, r *http.Request) {
	a := signInAttempt{
		To:       safeRedirectPath(r.FormValue("to")),
		Nonce:    rand.Text(),
		Verifier: rand.Text() + rand.Text(),
		Since:    s.Now(),
	}
	if len(a.To) > maxReturnPath {
		a.To = "/ui"
	}
	state := rand.Text()
	address, err := s.Issuer.Begin(s.callbackURL(r), state, a.Nonce, a.Verifier)
	if err == nil {
		err = s.saveAttempt(w, state, a)
	}
	if err != nil {
		s.showSignIn(w, r, http.StatusServiceUnavailable, signInPage{To: a.To, Problem: err.Error()})
		return
	}
	w.Header().Set("Refresh", "0; url="+address)
	s.render(w, &visit{r: r, ui: s}, http.StatusOK, "issuer", "Sign in", address)
}

// saveAttempt stores a sign-in attempt in a sealed cookie.
func (s *Server) saveAttempt(w http.ResponseWriter, state string, a signInAttempt) error {
	text, err := json.Marshal(a)
	if err != nil {
		return err
	}
	value, err := s.sessions.seal(s.attemptCookie(state), text)
	if err != nil {
		return err
	}
	s.sessions.set(w, s.attemptCookie(state), value, int(signInTimeout.Seconds()))
	return nil
}

// handleIssuerCallback starts the session of a visitor who returns from the issuer. It always redirects, to keep
// the code out of the browser's history.
func (s *Server) handleIssuerCallback(w http.ResponseWriter, r *http.Request) {
	response := r.URL.Query()
	cookie := s.attemptCookie(response.Get("state"))
	a := signInAttempt{To: "/ui"}
	err := errors.New("this browser did not begin this sign-in, or began it more than 10 minutes ago: sign in again")
	if json.Unmarshal(s.sessions.unseal(r, cookie), &a) == nil && s.Now().Sub(a.Since) <= signInTimeout {
		s.sessions.set(w, cookie, "", -1)
		err = s.finishSignIn(w, r, response, a)
	}
	if err != nil {
		(&visit{r: r, ui: s}).setNote(w, note{Text: sentence(problemText(err))})
		http.Redirect(w, r, "/ui/sign-in?"+url.Values{"to": {a.To}}.Encode(), http.StatusSeeOther)
		return
	}
	http.Redirect(w, r, a.To, http.StatusSeeOther)
}

func (s *Server) finishSignIn(w http.ResponseWriter, r *http.Request, response url.Values, a signInAttempt) error {
	token, refresh, err := s.Issuer.Finish(r.Context(), response, s.callbackURL(r), a.Nonce, a.Verifier)
	if err != nil {
		return err
	}
	if _, err := newClient(s.transport(r), token, false).Caller(r.Context()); err != nil {
		return err
	}
	return s.sessions.begin(w, token, refresh)
}

// signInPath returns the path at which a visitor signs in before continuing to a page. Visitors who used
// the issuer before go straight there, and often need not enter anything.
func (s *Server) signInPath(r *http.Request, to string) string {
	path := "/ui/sign-in"
	if sess := s.sessions.open(r); s.Issuer != nil && sess != nil &&
		!strings.HasPrefix(sess.Token, access.TokenPrefix) {
		path = issuerPath
	}
	return path + "?" + url.Values{"to": {to}}.Encode()
}
