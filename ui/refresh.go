package ui

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api/access"
)

// Issuers often sign ID tokens for a few minutes only. The scheduler that a browser reaches exchanges the session's
// refresh token for the next ID token in time. The refresh token is only in the browser's sealed cookie: it is never
// stored, logged, or sent to another scheduler, and any scheduler of the cluster that the browser reaches later can
// continue the session.
//
// Many issuers accept a refresh token once. So requests that arrive with the same one, from several tabs or because a
// response was lost, share a single exchange.

const (
	// refreshWait is how long a request waits for the issuer while its ID token is still valid.
	refreshWait = 2 * time.Second
	// refreshTimeout bounds an exchange.
	refreshTimeout = 15 * time.Second
	// refreshResultTTL is how long the outcome is cached for requests with the old refresh token, and refreshRetryDelay
	// how long to wait before retrying an unavailable issuer.
	refreshResultTTL  = 10 * time.Minute
	refreshRetryDelay = 5 * time.Second
)

// refreshCache holds in-flight and recent token exchanges, by a hash of the previous session.
type refreshCache struct {
	mu    sync.Mutex
	byKey map[[sha256.Size]byte]*tokenExchange
}

type tokenExchange struct {
	done chan struct{} // closed when the fields below are set
	at   time.Time
	next session
	err  error
}

// isValid reports whether the exchange is still in flight, or its cached outcome has not expired.
func (f *tokenExchange) isValid(now time.Time) bool {
	select {
	case <-f.done:
	default:
		return true
	}
	if errors.Is(f.err, access.ErrUnavailable) {
		return now.Sub(f.at) < refreshRetryDelay
	}
	return now.Sub(f.at) < refreshResultTTL
}

type sessionKey struct{}

// withSession returns a request with its session, whose ID token is refreshed if it expires soon. The new token is also
// stored in the browser's cookie.
func (s *Server) withSession(w http.ResponseWriter, r *http.Request) *http.Request {
	old := s.sessions.open(r)
	if old == nil || s.Issuer == nil {
		return r
	}
	sess := old
	for sess.Refresh != "" && sess.refreshErr == nil && s.needsRefresh(sess) {
		sess = s.refreshSession(r.Context(), *sess)
	}
	if !sess.ReceivedAt.Equal(old.ReceivedAt) {
		_ = s.sessions.save(w, *sess) // on error, the next request with the old cookie gets here again
	}
	return r.WithContext(context.WithValue(r.Context(), sessionKey{}, sess))
}

// needsRefresh reports whether half of an ID token's lifetime has passed since a scheduler received it. The issuer's
// clock does not matter.
func (s *Server) needsRefresh(sess *session) bool {
	issued, expires := tokenLifetime(sess.Token)
	return s.Now().Sub(sess.ReceivedAt) > expires.Sub(issued)/2
}

// refreshSession returns the session with new tokens or, on failure, the same session with refreshErr set.
func (s *Server) refreshSession(ctx context.Context, sess session) *session {
	f := s.startExchange(ctx, sess)
	timeout := refreshWait
	if _, expires := tokenLifetime(sess.Token); s.Now().After(expires) {
		timeout = refreshTimeout
	}
	sess.refreshErr = fmt.Errorf("the issuer is not responding: %w", access.ErrUnavailable)
	select {
	case <-f.done:
		if f.err == nil {
			next := f.next
			next.ID, next.Since = sess.ID, sess.Since
			return &next
		}
		sess.refreshErr = f.err
	case <-time.After(timeout):
	case <-ctx.Done():
	}
	return &sess
}

// startExchange returns the exchange of a session's refresh token, and starts it unless another request has.
func (s *Server) startExchange(ctx context.Context, sess session) *tokenExchange {
	// Some issuers reuse the refresh token.
	now, key := s.Now(), sha256.Sum256(fmt.Append(nil, sess.Refresh, sess.ReceivedAt.UnixNano()))
	s.refreshes.mu.Lock()
	defer s.refreshes.mu.Unlock()
	if f := s.refreshes.byKey[key]; f != nil && f.isValid(now) {
		return f
	}
	for other, f := range s.refreshes.byKey {
		if !f.isValid(now) {
			delete(s.refreshes.byKey, other)
		}
	}
	f := &tokenExchange{done: make(chan struct{})}
	s.refreshes.byKey[key] = f
	go func() {
		defer close(f.done)
		// The exchange may invalidate the old token, so it must not be cancelled when the browser disconnects.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), refreshTimeout)
		defer cancel()
		f.next.Token, f.next.Refresh, f.err = s.Issuer.Refresh(ctx, sess.Token, sess.Refresh)
		f.at = s.Now()
		f.next.ReceivedAt = f.at
	}()
	return f
}

// tokenLifetime returns when a JWT was issued and when it expires, or zero times for other tokens. The API checks
// the signature.
func tokenLifetime(token string) (issued, expires time.Time) {
	parts := strings.Split(token, ".")
	if len(parts) < 3 { // an access token may follow
		return
	}
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	var claims struct{ Iat, Exp float64 }
	if err != nil || json.Unmarshal(text, &claims) != nil || claims.Exp == 0 {
		return
	}
	return time.Unix(int64(claims.Iat), 0), time.Unix(int64(claims.Exp), 0)
}
