// Package identity signs and verifies the identity tokens of tasks, and builds the OpenID Connect documents with which
// others verify them.
//
// Core stores the keys, the private ones encrypted. The API decides which task gets a token, and what it may do with it.
package identity

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// algorithm is the only one that OpenID Connect requires verifiers to support.
const algorithm = jose.RS256

// clockSkew is how far a verifier's clock may be behind.
const clockSkew = time.Minute

// State has the stored keys. *engine.View implements it.
type State interface {
	SigningKeys() *record.SigningKeys
	Sealed(key string) *record.Sealed
}

// Options configure an Issuer.
type Options struct {
	URL           string // of the issuer; also the audience of Perigee's API
	APIURL        string // at which tasks reach the API; "" if the schedulers share none
	Cluster       string
	TTL           time.Duration
	RotationDelay time.Duration // between the publication of a key and its first token
	Keys          func() *secrets.Keys
	Now           func() time.Time
}

// Issuer issues tokens. Its methods are safe for concurrent use.
type Issuer struct {
	Options
	signing     chan struct{} // a semaphore, so that a burst of starts leaves CPUs to the event loop
	signer      atomic.Pointer[signer]
	publication atomic.Pointer[Publication] // the last one that was fetched
}

// New returns an issuer.
func New(o Options) *Issuer {
	return &Issuer{Options: o, signing: make(chan struct{}, max(1, runtime.NumCPU()/2))}
}

// Claims are the claims of a token. The subject is the job, since some verifiers have conditions only on that claim.
type Claims struct {
	jwt.Claims
	Cluster string `json:"cluster"`
	Team    string `json:"team"`
	Stage   string `json:"stage"`
	Job     string `json:"job"` // as team/stage/name
	Task    string `json:"task"`
	KeyID   string `json:"-"` // from the header; set by Verify
}

// Sign returns a token for a task, which the caller has authenticated.
func (i *Issuer) Sign(ctx context.Context, s State, t *record.Task, audience string) (string, error) {
	key, err := i.activeSigner(s)
	if err != nil {
		return "", err
	}
	select {
	case i.signing <- struct{}{}:
		defer func() { <-i.signing }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	now, job := i.Now(), api.JobKey(t.Job)
	return jwt.Signed(key).Claims(Claims{
		Claims: jwt.Claims{
			Issuer: i.URL, Subject: t.Job, Audience: jwt.Audience{audience}, ID: rand.Text(),
			IssuedAt: jwt.NewNumericDate(now), NotBefore: jwt.NewNumericDate(now.Add(-clockSkew)),
			Expiry: jwt.NewNumericDate(now.Add(i.TTL)),
		},
		Cluster: i.Cluster, Team: job.Team(), Stage: job.Stage(), Job: t.Job, Task: t.Id,
	}).Serialize()
}

// Errors of Verify.
var (
	// ErrForeign means that a token does not claim to come from this issuer.
	ErrForeign = errors.New("the token is from another issuer")
	// ErrAudience means that an authentic token is for another service.
	ErrAudience = errors.New("the token is for another audience")
)

// Verify returns the claims of a token for Perigee's API. It does not check that the task is alive. Its errors are
// ErrForeign, ErrAudience, access.ErrExpired, or wrap access.ErrInvalid.
func (i *Issuer) Verify(s State, text string) (*Claims, error) {
	var unverified jwt.Claims
	token, err := jwt.ParseSigned(text, []jose.SignatureAlgorithm{algorithm})
	if err != nil || token.UnsafeClaimsWithoutVerification(&unverified) != nil || unverified.Issuer != i.URL {
		return nil, ErrForeign
	}
	c := &Claims{KeyID: token.Headers[0].KeyID}
	public, err := x509.ParsePKCS1PublicKey(s.SigningKeys().Find(c.KeyID).GetPublicKey())
	if err != nil {
		return nil, fmt.Errorf("%w: its key is unknown", access.ErrInvalid)
	}
	if err := token.Claims(public, c); err != nil {
		return nil, fmt.Errorf("%w: %w", access.ErrInvalid, err)
	}
	switch {
	case !c.Audience.Contains(i.URL):
		return nil, ErrAudience
	case !i.Now().Before(c.Expiry.Time()):
		return nil, access.ErrExpired
	}
	return c, nil
}
