package httpapi

import (
	"crypto/sha256"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
)

const (
	// burstSeconds is the size of a burst, as seconds of the normal rate. A build that starts thousands
	// of runs causes such bursts now and then.
	burstSeconds = 20
	// failureBurstSeconds is the size of a burst of invalid tokens, in the same unit.
	failureBurstSeconds = 60
)

// limits enforces Limits for all callers.
type limits struct {
	Limits
	requests, anonymous, failures *rateLimiter
	// verified remembers valid credentials with their address. They stay usable while other clients at that address,
	// perhaps behind the same proxy, present invalid ones.
	verified *lruSet
}

func newLimits(o Limits) *limits {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &limits{Limits: o,
		requests:  newRateLimiter("requests", float64(o.Requests), burstSeconds),
		anonymous: newRateLimiter("strangers", float64(o.Anonymous), burstSeconds),
		failures:  newRateLimiter("failures", float64(o.Failures)/60, failureBurstSeconds),
		verified:  newLRUSet(),
	}
}

// authAttempt is one presentation of a token or init code, which may be a guess.
type authAttempt struct {
	limits     *limits
	address    string
	key        [16]byte // hash of the credentials and their address
	isInitCode bool     // the credential is the code for the first token
	charged    bool     // counted as a failure until proven valid, so that parallel guesses count too
}

// beginAttempt counts a request's credentials as a failure until they are verified. It returns nil if the request has
// none. If the address has presented too many invalid credentials, it returns an error without checking them, since
// more would be guesses.
func (l *limits) beginAttempt(c *caller, r *http.Request, hasToken bool, id string) (*authAttempt, *problem) {
	if code := id == initTokenOp; hasToken || code {
		t := &authAttempt{limits: l, address: addressKey(c.from), key: credentialKey(c, r), isInitCode: code}
		if l.verified.has(t.key) {
			return t, nil
		}
		if wait := l.failures.take(t.address, l.Now()); wait > 0 {
			return nil, tooManyRequests(wait, "too many invalid tokens from %s: further tokens and codes are not "+
				"checked; limits.failures is %d a minute", c.from, l.Failures)
		}
		t.charged = true
		return t, nil
	}
	return nil, nil
}

// recordValidity records whether the token is valid. It is called before the request is handled, which may take
// long.
func (t *authAttempt) recordValidity(valid bool) {
	if t == nil || !valid || t.isInitCode {
		return
	}
	t.limits.verified.add(t.key)
	t.refund()
}

// finish counts the attempt as a failure or refunds it, depending on the status of the response.
func (t *authAttempt) finish(status int) {
	switch {
	case t == nil:
	case status != http.StatusUnauthorized && !(t.isInitCode && status == http.StatusForbidden):
		t.refund()
	default:
		t.limits.verified.remove(t.key)
		if !t.charged {
			t.limits.failures.take(t.address, t.limits.Now())
		}
	}
}

func (t *authAttempt) refund() {
	if t.charged {
		t.charged = false
		t.limits.failures.refund(t.address, t.limits.Now())
	}
}

// takeRequest takes one request from a caller's allowance. If none is left, it returns the exhausted limiter and a 429
// error.
func (l *limits) takeRequest(c *caller, p *problem) (*rateLimiter, *problem) {
	now := l.Now()
	if c.unrestricted || p == nil && !c.anonymous {
		key, name := c.ID, c.Name
		if c.unrestricted {
			key, name = addressKey(c.from), c.from
		}
		if wait := l.requests.take(key, now); wait > 0 {
			return l.requests, tooManyRequests(wait, "too many requests from %s: limits.requests is %d a second",
				name, l.Requests)
		}
		return nil, nil
	}
	if wait := l.anonymous.take(addressKey(c.from), now); wait > 0 {
		return l.anonymous, tooManyRequests(wait,
			"too many requests without a token come from %s: limits.strangers is %d a second", c.from, l.Anonymous)
	}
	return nil, nil
}

// credentialKey returns a hash of a request's credentials and address.
func credentialKey(c *caller, r *http.Request) [16]byte {
	sum := sha256.Sum256([]byte(addressKey(c.from) + " " + r.Header.Get("Authorization")))
	return [16]byte(sum[:16])
}

func tooManyRequests(wait time.Duration, format string, args ...any) *problem {
	seconds := max(1, int(math.Ceil(wait.Seconds())))
	return newProblem(http.StatusTooManyRequests, "%s; retry in %s",
		fmt.Sprintf(format, args...), api.Duration(time.Duration(seconds)*time.Second)).
		withKind("too-many-requests").retryAfter(seconds)
}
