package ui

import (
	"context"
	"net/http"
	"time"
)

// SignOuts stores the ended sessions of a cluster.
type SignOuts interface {
	// SignOut ends a session on all schedulers, which remember that for keepFor.
	SignOut(ctx context.Context, session string, keepFor time.Duration) error
	IsSignedOut(session string) bool
}

// signOutMemory outlasts every copy of a cookie, even one that a lagging scheduler with a fast clock has renewed.
const signOutMemory = sessionTTL + renewAfter

// unendedField is the form field with the sealed ID of a session that could not be ended.
const unendedField = "unended"

// signOut always deletes the cookie, since the next person may use this browser. If the session cannot be ended too,
// the page offers another attempt.
func (s *Server) signOut(w http.ResponseWriter, r *http.Request) {
	id := string(s.sessions.decrypt(unendedField, r.PostFormValue(unendedField)))
	if sess := s.sessions.open(r); sess != nil && id == "" {
		id = sess.ID
	}
	if id == "" && s.sessions.isUnreadable(r) {
		s.showSignIn(w, r, http.StatusServiceUnavailable, signInPage{To: "/ui", CanRetrySignOut: true,
			Problem: "you are not signed out: " + errNoSecret.Error()})
		return
	}
	s.sessions.end(w, r)
	if id == "" || s.SignOuts == nil {
		http.Redirect(w, r, "/ui/sign-in", http.StatusSeeOther)
		return
	}
	// The user may close the tab at once.
	if err := s.SignOuts.SignOut(context.WithoutCancel(r.Context()), id, signOutMemory); err != nil {
		unended, _ := s.sessions.seal(unendedField, []byte(id)) // the key has just opened the session
		s.showSignIn(w, r, http.StatusServiceUnavailable, signInPage{To: "/ui", CanRetrySignOut: true, Unended: unended,
			Problem: "this browser is signed out, but a copy of its cookie would still work: " + err.Error()})
		return
	}
	http.Redirect(w, r, "/ui/sign-in", http.StatusSeeOther)
}

// hasEnded reports whether somebody has signed out of a session, which may be nil.
func (s *sessions) hasEnded(sess *session) bool {
	return sess != nil && s.signOuts != nil && s.signOuts.IsSignedOut(sess.ID)
}
