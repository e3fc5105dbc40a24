// Package oidc identifies callers by an OpenID Connect issuer: it checks JWTs with the issuer's keys, and
// grants roles by their claims. It also signs users in there to obtain an ID token.
//
// It owns the cache of the issuer's keys, and decides which claims of a JWT to trust. Package api/access
// defines what a role may do. The go-oidc library checks signatures and the issuer.
package oidc

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/internal/redirect"
)

// Options configure a Verifier. Issuer and Audience are required.
type Options struct {
	Issuer   string // its URL, as in JWTs
	Audience string // required audience of JWTs
	// CLIClientID is a second accepted audience, if it is set.
	CLIClientID string
	// UserClaim holds the user's name; Claim and TeamClaim hold the values that Rules match. A dotted
	// name is a path, unless a claim has exactly that name.
	UserClaim, Claim, TeamClaim string
	Rules                       []access.Rule
	// UserInfo adds the claims of the UserInfo endpoint to ID tokens that come with their access token.
	UserInfo bool
	// Scopes replaces the default scopes of a sign-in, and AuthParams are added to its authorization request.
	Scopes     []string
	AuthParams url.Values
	// Client sends requests to the issuer; nil uses a new one.
	Client *http.Client
	Now    func() time.Time // defaults to time.Now
	Logger *slog.Logger     // defaults to slog.Default()
}

const (
	// leeway is the tolerated difference between the issuer's clock and ours.
	leeway = time.Minute
	// cacheTTL is how long a checked JWT is trusted without another check, and maxCacheEntries how many are
	// cached.
	cacheTTL        = time.Minute
	maxCacheEntries = 10_000
	// maxNameBytes is the maximum length of names.
	maxNameBytes = 128
)

// algorithms are the ones that only the issuer can sign with. They exclude symmetric keys, which others
// know, and "none".
var algorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.PS256, oidc.PS384,
	oidc.PS512, oidc.EdDSA,
}

// Verifier identifies callers by their JWTs. It is safe for concurrent use.
type Verifier struct {
	o          Options
	keys       *keySet
	idVerifier *oidc.IDTokenVerifier

	mu    sync.Mutex
	cache map[[sha256.Size]byte]cacheEntry // by the JWT's hash
}

// cacheEntry is the cached result of checking a JWT.
type cacheEntry struct {
	principal *access.Principal
	expires   time.Time
	until     time.Time
}

// New returns a Verifier. It contacts the issuer when it checks the first JWT.
func New(o Options) *Verifier {
	if o.Client == nil {
		o.Client = &http.Client{Timeout: requestTimeout, CheckRedirect: redirect.WithoutBody}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	keys := &keySet{issuer: o.Issuer, client: limitResponses(o.Client), now: o.Now, log: o.Logger}
	return &Verifier{o: o, keys: keys, cache: map[[sha256.Size]byte]cacheEntry{},
		idVerifier: oidc.NewVerifier(o.Issuer, keys, &oidc.Config{
			// checkClaims checks the audience and the times.
			SkipClientIDCheck: true, SupportedSigningAlgs: algorithms, SkipExpiryCheck: true,
		})}
}

// CheckIssuer checks that the issuer provides its keys.
func (v *Verifier) CheckIssuer() error {
	_, err := v.keys.fetch()
	return err
}

// Verify returns the owner of a JWT and when the JWT expires. Its errors wrap access.ErrInvalid,
// ErrExpired or ErrUnavailable, with details for the log.
func (v *Verifier) Verify(ctx context.Context, bearer string) (*access.Principal, time.Time, error) {
	now := v.o.Now()
	hash := sha256.Sum256([]byte(bearer))
	if t, ok := v.cacheGet(hash, now); ok {
		return t.principal, t.expires, nil
	}
	jwt, accessToken, _ := strings.Cut(bearer, access.AccessTokenSeparator)
	var result verifyResult
	token, err := v.idVerifier.Verify(context.WithValue(ctx, verifyResultKey{}, &result), jwt)
	if err != nil {
		if errors.Is(result.err, access.ErrUnavailable) {
			return nil, time.Time{}, result.err
		}
		return nil, time.Time{}, fmt.Errorf("%w: %w", access.ErrInvalid, err)
	}
	var raw map[string]json.RawMessage
	if err := token.Claims(&raw); err != nil {
		return nil, time.Time{}, fmt.Errorf("%w: %w", access.ErrInvalid, err)
	}
	if err := v.checkClaims(token, claims(raw), now); err != nil {
		return nil, time.Time{}, err
	}
	if v.o.UserInfo && accessToken != "" && v.lacksClaims(raw) {
		err := v.addUserInfo(ctx, token, accessToken, raw)
		lacksOnlyName := errors.Is(err, access.ErrUnavailable) && !v.lacksRoleClaims(raw)
		if err != nil && !lacksOnlyName {
			return nil, time.Time{}, err
		}
	}
	t := cacheEntry{
		principal: v.principal(token, claims(raw)), expires: token.Expiry.Add(leeway), until: now.Add(cacheTTL),
	}
	v.cachePut(hash, t)
	return t.principal, t.expires, nil
}

// checkClaims requires our audience, a subject and an expiry, and checks the exp, iat and nbf claims with leeway.
func (v *Verifier) checkClaims(token *oidc.IDToken, c claims, now time.Time) error {
	switch {
	case !slices.ContainsFunc(token.Audience, v.acceptsAudience):
		return fmt.Errorf("%w: expected audience %q, got %q", access.ErrInvalid, v.o.Audience, token.Audience)
	case token.Subject == "":
		return fmt.Errorf("%w: it names no subject", access.ErrInvalid)
	case token.Expiry.Unix() <= 0:
		return fmt.Errorf("%w: it does not expire", access.ErrInvalid)
	case now.After(token.Expiry.Add(leeway)):
		return fmt.Errorf("%w at %s", access.ErrExpired, token.Expiry)
	case token.IssuedAt.After(now.Add(leeway)):
		return fmt.Errorf("%w: it was issued at %s, which is in the future", access.ErrInvalid, token.IssuedAt)
	}
	if at, given, err := c.time("nbf"); err != nil || given && at.After(now.Add(leeway)) {
		return fmt.Errorf("%w: it is not valid before %s", access.ErrInvalid, at)
	}
	return nil
}

func (v *Verifier) acceptsAudience(audience string) bool {
	return audience != "" && (audience == v.o.Audience || audience == v.o.CLIClientID)
}

// principal returns the user that a JWT describes.
func (v *Verifier) principal(token *oidc.IDToken, c claims) *access.Principal {
	distrusted := v.distrustedClaims(c)
	trusted := func(name string) []string {
		if distrusted[name] != "" {
			return nil
		}
		return c.stringValues(name)
	}
	p := &access.Principal{ID: v.o.Issuer + " " + token.Subject, Name: token.Subject,
		Grants: access.Grants(v.o.Rules, trusted(v.o.Claim), trusted(v.o.TeamClaim))}
	if names := trusted(v.o.UserClaim); len(names) == 1 && names[0] != "" {
		p.Name = names[0]
	}
	p.Name = sanitize(p.Name, maxNameBytes)
	for _, name := range []string{v.o.Claim, v.o.TeamClaim} {
		if problem := distrusted[name]; name != "" && problem != "" {
			p.Claims = append(p.Claims, api.CallerClaim{Name: name, Problem: problem})
		} else if name != "" {
			p.Claims = append(p.Claims, c.describe(name))
		}
	}
	if len(p.Grants) == 0 {
		v.o.Logger.Info("access.oidc.grants gives a user no role", "user", p.Name, "claims", p.Claims)
	}
	return p
}

// sanitize removes unprintable characters from the issuer's text, and truncates it to a length in bytes.
func sanitize(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, text)
	return cut.Head(text, limit)
}

func (v *Verifier) cacheGet(hash [sha256.Size]byte, now time.Time) (cacheEntry, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t, ok := v.cache[hash]
	return t, ok && now.Before(t.until) && now.Before(t.expires)
}

func (v *Verifier) cachePut(hash [sha256.Size]byte, t cacheEntry) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.cache) >= maxCacheEntries {
		clear(v.cache) // they will be checked again
	}
	v.cache[hash] = t
}
