package httpapi

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// caller is the sender of a request.
type caller struct {
	access.Principal
	unrestricted bool   // access control is off: everybody may do everything
	anonymous    bool   // sent no credentials
	token        bool   // identified by one of Perigee's own tokens
	peer         bool   // another scheduler of the cluster
	reads        string // Access.Reads
	from         string // address
	expiresAt    int64  // expiry of the credentials, Unix ms; 0: never

	task *identity.Claims // nil unless it is identified by a task's token
}

type callerKey struct{}

func withCaller(ctx context.Context, c *caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// callerOf returns the caller of the request that ctx belongs to.
func callerOf(ctx context.Context) *caller { return ctx.Value(callerKey{}).(*caller) }

// requireRole returns nil if c has a role for a job, and otherwise an error that names the missing role. The
// error does not reveal whether the job exists.
func (c *caller) requireRole(role access.Role, job string) *problem {
	if c.unrestricted || c.MayJob(role, job) {
		return nil
	}
	team, stage, _ := api.JobKey(job).Split()
	return c.forbidden("this requires %s", access.Grant{Role: role, Team: team, Stages: []string{stage}})
}

// requireGrant returns nil if c has all permissions of a grant, and a 403 error otherwise.
func (c *caller) requireGrant(g access.Grant) *problem {
	if c.unrestricted || c.MayGrant(g) {
		return nil
	}
	return c.forbidden("this requires %s", g)
}

// formatGrants describes the permissions of c.
func (c *caller) formatGrants() string {
	if len(c.Grants) == 0 {
		return "nothing"
	}
	all := make([]string, len(c.Grants))
	for i, g := range c.Grants {
		all[i] = g.String()
	}
	return strings.Join(all, "; ")
}

func (c *caller) forbidden(format string, args ...any) *problem {
	p := newProblem(http.StatusForbidden, format, args...).withKind("forbidden")
	p.Detail += ", and " + c.Name + " is granted " + c.formatGrants()
	p.header = http.Header{"Www-Authenticate": {`Bearer realm="perigee", error="insufficient_scope"`}}
	return p
}

// unauthorized returns a 401 error with a challenge. kind is "" if the request had no credentials.
func unauthorized(kind, format string, args ...any) *problem {
	p := newProblem(http.StatusUnauthorized, format, args...).withKind("unauthorized")
	challenge := `Bearer realm="perigee"`
	if kind != "" {
		p.withKind(kind)
		challenge += `, error="invalid_token"`
	}
	p.header = http.Header{"Www-Authenticate": {challenge}}
	return p
}

// actor returns the author of a write, for events and for display. An identified caller may name somebody
// on whose behalf it acts.
func (c *caller) actor(onBehalfOf string) string {
	switch {
	case c.unrestricted && onBehalfOf != "":
		return onBehalfOf
	case c.unrestricted || c.anonymous:
		return c.from
	case onBehalfOf != "" && onBehalfOf != c.Name:
		return c.Name + " for " + onBehalfOf
	}
	return c.Name
}

// scope returns the namespace of c's idempotency keys.
func (c *caller) scope() string {
	if len(c.ID) <= 16 {
		return c.ID
	}
	sum := sha256.Sum256([]byte(c.ID)) // an issuer's subject can be long
	return hex.EncodeToString(sum[:8])
}

// seesSchedulers reports whether c may know the schedulers and which one leads.
func (c *caller) seesSchedulers() bool { return !c.anonymous || c.reads == ReadsOpen }

// errInvalidToken is the error for every invalid token, whether it is malformed, unknown or forged.
func errInvalidToken() *problem {
	return unauthorized("unauthorized", "the token is not valid")
}

func errTokenRevoked(t *record.Token) *problem {
	return unauthorized("token-revoked", "token %s was revoked at %s", t.Id, millis(t.RevokedAt).Format(time.RFC3339))
}

// errTokenExpired is the error for credentials that expire during a request.
func errTokenExpired(c *caller) *problem {
	return unauthorized("token-expired", "the token of %s expired at %s",
		c.Name, millis(c.expiresAt).Format(time.RFC3339))
}

type principalKey struct{}

// WithPrincipal returns a context for in-process requests, which are limited to the permissions of p even if access
// control is off. No external request has such a context.
func WithPrincipal(ctx context.Context, p *access.Principal) context.Context {
	return context.WithValue(ctx, principalKey{}, p)
}

// inProcessPrincipal returns the principal of an in-process request, or nil for an external request.
func inProcessPrincipal(ctx context.Context) *access.Principal {
	p, _ := ctx.Value(principalKey{}).(*access.Principal)
	return p
}
