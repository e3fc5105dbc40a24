package httpapi

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxCredentialBytes bounds the length of the Authorization header. JWTs can be long.
const maxCredentialBytes = 16 << 10

// bearerToken returns the bearer token of a request, or "" if it has none. It returns false if the
// Authorization header contains something else.
func bearerToken(h http.Header) (token string, ok bool) {
	values := h.Values("Authorization")
	if len(values) == 0 {
		return "", true
	}
	scheme, token, _ := strings.Cut(values[0], " ")
	token = strings.Trim(token, " ")
	if len(values) > 1 || len(token) > maxCredentialBytes || !strings.EqualFold(scheme, "Bearer") || token == "" {
		return "", false
	}
	for _, c := range []byte(token) {
		if c <= ' ' || c > '~' {
			return "", false
		}
	}
	return token, true
}

// authenticator identifies the callers of requests.
type authenticator struct {
	*peers
	uses        *tokenUses
	jwtLoggedAt atomic.Int64 // in Unix seconds
}

// authenticate identifies the caller of a request, once per request.
func (s *authenticator) authenticate(r *http.Request) (*caller, *problem) {
	if cached, ok := r.Context().Value(authResultKey{}).(authResult); ok {
		return cached.caller, cached.problem
	}
	c := s.origin(r)
	return c, s.identify(r, c)
}

// origin returns a caller with only the request's source filled in. It does not check credentials.
func (s *authenticator) origin(r *http.Request) *caller {
	c := &caller{peer: s.isFromPeer(r)}
	c.from = s.clientAddress(r, c.peer)
	return c
}

// identify fills in the caller's identity from the request's credentials.
func (s *authenticator) identify(r *http.Request, c *caller) *problem {
	if p := inProcessPrincipal(r.Context()); p != nil {
		c.Principal = *p
		return nil
	}
	if s.Access == nil {
		c.unrestricted, c.Name = true, c.from
		return nil
	}
	c.reads = s.Access.Reads
	token, ok := bearerToken(r.Header)
	switch {
	case !ok:
		return errInvalidToken()
	case token == "":
		c.anonymous, c.Name = true, c.from
		return nil
	case strings.HasPrefix(token, access.TokenPrefix):
		return s.identifyByToken(r, c, token)
	}
	if p, ok := s.identifyByTask(c, token); ok {
		return p
	}
	if s.Access.OIDC != nil && strings.Count(token, ".") >= 2 {
		return s.identifyByJWT(r.Context(), c, token)
	}
	return errInvalidToken()
}

// identifyByToken fills in the caller's identity from one of Perigee's own tokens.
func (s *authenticator) identifyByToken(r *http.Request, c *caller, text string) *problem {
	v := s.Scheduler.View()
	if !v.Loaded {
		return errTokensNotLoaded()
	}
	id, _ := access.TokenID(text)
	t := v.Token(id)
	wantHash := make([]byte, len(access.HashToken("")))
	if t != nil {
		wantHash = t.Hash
	}
	if subtle.ConstantTimeCompare(wantHash, access.HashToken(text)) != 1 {
		return errInvalidToken()
	}
	// A caller who knows the token's secret may learn that it was revoked or has expired.
	now := time.Now().UnixMilli()
	switch {
	case t.RevokedAt != 0:
		return errTokenRevoked(t)
	case t.ExpiresAt != 0 && t.ExpiresAt <= now:
		return unauthorized("token-expired", "token %s expired at %s", t.Id, millis(t.ExpiresAt).Format(time.RFC3339))
	}
	c.token = true
	c.Principal = access.Principal{ID: t.Id, Name: tokenDisplayName(t), Grants: []access.Grant{grantOf(t)}}
	c.expiresAt = t.ExpiresAt
	s.uses.saver.Add(core.TokenUse{ID: t.Id, From: c.from, At: now})
	return nil
}

func errTokensNotLoaded() *problem {
	return newProblem(http.StatusServiceUnavailable,
		"this scheduler has not read its journal yet, so it cannot check tokens").withKind("unavailable").
		retryAfter(1)
}

// tokenDisplayName returns the name of a token for display.
func tokenDisplayName(t *record.Token) string {
	if t.Description == "" {
		return "token " + t.Id
	}
	return t.Description + " (" + t.Id + ")"
}

// grantOf returns the grant of a token. A role of a newer version grants nothing.
func grantOf(t *record.Token) access.Grant {
	role, err := access.ParseRole(t.Role)
	if err != nil {
		return access.Grant{Team: t.Team, Stages: t.Stages}
	}
	return access.Grant{Role: role, Team: t.Team, Stages: t.Stages}
}

// identifyByTask fills in the caller's identity from a task's token. ok is false for tokens of other issuers.
func (s *authenticator) identifyByTask(c *caller, token string) (p *problem, ok bool) {
	if s.Issuer == nil {
		return nil, false
	}
	v := s.Scheduler.View()
	claims, err := s.Issuer.Verify(v, token)
	switch {
	case errors.Is(err, identity.ErrForeign):
		return nil, false
	case !v.Loaded:
		return errTokensNotLoaded(), true
	case errors.Is(err, access.ErrExpired):
		return unauthorized("token-expired", "the task's token has expired: read its file again"), true
	case errors.Is(err, identity.ErrAudience):
		return unauthorized("unauthorized", "%v: set identity.api in the job, and send the token in "+
			"$PERIGEE_TOKEN_FILE", err), true
	case err != nil:
		s.Log.Debug("identity token rejected", "from", c.from, "error", err)
		return errInvalidToken(), true
	}
	if p := checkTaskToken(v, claims, nil); p != nil {
		return p, true
	}
	// The tasks of a job share one rate limit, and a replacement can repeat its predecessor's idempotency keys.
	c.Principal = access.Principal{
		ID: "job:" + claims.Job, Name: claims.Job + " (task " + claims.Task + ")", Grants: rolesOf(v, claims.Job),
	}
	c.task, c.expiresAt = claims, claims.Expiry.Time().UnixMilli()
	return nil, true
}

// identifyByJWT fills in the caller's identity from a JWT of the OIDC issuer.
func (s *authenticator) identifyByJWT(ctx context.Context, c *caller, jwt string) *problem {
	p, expires, err := s.Access.OIDC.Verify(ctx, jwt)
	switch {
	case errors.Is(err, access.ErrUnavailable):
		return newProblem(http.StatusServiceUnavailable, "%v", err).withKind("unavailable").retryAfter(5)
	case errors.Is(err, access.ErrExpired):
		return unauthorized("token-expired", "the token has expired")
	case err != nil:
		s.logRejectedJWT(ctx, c, err)
		return errInvalidToken()
	}
	c.Principal, c.expiresAt = *p, expires.UnixMilli()
	return nil
}

// logRejectedJWT gives admins the reason that the response leaves out. Anybody can cause it, so only one in each second
// is above the debug level.
func (s *authenticator) logRejectedJWT(ctx context.Context, c *caller, err error) {
	level, now := slog.LevelDebug, time.Now().Unix()
	if s.jwtLoggedAt.Swap(now) != now {
		level = slog.LevelInfo
	}
	s.Log.Log(ctx, level, "JWT rejected", "from", c.from, "error", fmt.Sprintf("%.300v", err))
}

// authResult is the result of identifying a caller.
type authResult struct {
	caller  *caller
	problem *problem
}

type authResultKey struct{}
