package secrets

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

type object = map[string]any

const (
	tokenTTL     = time.Hour
	accountTTL   = 20 * time.Minute
	certTTL      = 40 * time.Minute
	staticPeriod = time.Hour
	staticDelay  = 4 * time.Second // from a TTL of zero to the rotation
)

// fakeVault is a scheduler and a Vault on the fake clock. The tests of the executor and e2e use a real Vault.
type fakeVault struct {
	tokenMax, accountMax time.Duration
	batch                bool
	// fault may block. It returns the status with which a request fails, or 0.
	fault func(path string, elapsed time.Duration) int

	newCAAfter time.Duration // when Vault and the scheduler switch to another CA; 0 for never

	manualRotations atomic.Int64
	isBlocked       atomic.Bool // by the last call of OnBlocked

	start    time.Time
	mu       sync.Mutex
	leases   map[string]*fakeLease // by token or value
	expiries []string              // calls of OnExpiry
}

type fakeLease struct {
	expires, limit time.Time
	owner          string
}

func (f *fakeVault) open(t *testing.T, specs map[string]api.Secret) (*Secrets, error) {
	f.start, f.leases = time.Now(), map[string]*fakeLease{}
	client := &http.Client{Transport: f}
	s := &Secrets{schedulers: client, newVaultHTTP: func(ca string) (*http.Client, error) {
		return &http.Client{Transport: verifyingTransport{f, ca}}, nil
	}}
	s.task = Task{Key: "key", Job: "shop/prod/api", Secrets: specs, OnWait: func(_, _ string) {},
		FindLeader: func(context.Context, bool) (string, error) { return "http://scheduler.invalid", nil },
		OnBlocked:  func(_ string, err error) { f.isBlocked.Store(err != nil) },
		OnExpiry: func(reason string) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.expiries = append(f.expiries, reason)
		}}
	t.Cleanup(s.Close)
	return s, s.open(t.Context())
}

func (f *fakeVault) mustOpen(t *testing.T, specs map[string]api.Secret) *Secrets {
	s, err := f.open(t, specs)
	require.NoError(t, err)
	return s
}

func (f *fakeVault) restarts() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.expiries, "\n")
}

func (f *fakeVault) isValid(id string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.isValidLocked(id)
}

func (f *fakeVault) isValidLocked(id string) bool {
	l := f.leases[id]
	return l != nil && time.Now().Before(l.expires) && (l.owner == "" || f.isValidLocked(l.owner))
}

func (f *fakeVault) issue(owner string, ttl, maxTTL time.Duration) string {
	if maxTTL == 0 {
		maxTTL = 768 * time.Hour
	}
	id := fmt.Sprint("id-", len(f.leases))
	f.leases[id] = &fakeLease{expires: time.Now().Add(ttl), limit: time.Now().Add(maxTTL), owner: owner}
	return id
}

func (f *fakeVault) RoundTrip(r *http.Request) (*http.Response, error) {
	path, status, body := strings.TrimPrefix(r.URL.Path, "/v1/"), 0, any(object{})
	if f.fault != nil {
		status = f.fault(path, time.Since(f.start))
	}
	if status == 0 {
		status, body = f.respond(path, r)
	}
	w := httptest.NewRecorder()
	w.WriteHeader(status)
	err := json.NewEncoder(w).Encode(body)
	return w.Result(), err
}

func (f *fakeVault) respond(path string, r *http.Request) (int, any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	token := r.Header.Get("X-Vault-Token")
	var req struct {
		ID string `json:"lease_id"`
	}
	if r.Body != nil {
		_ = json.NewDecoder(r.Body).Decode(&req) // most requests have none
	}
	renew := func(id string, ttl time.Duration) object {
		ttl = min(ttl, time.Until(f.leases[id].limit))
		f.leases[id].expires = time.Now().Add(ttl)
		return object{"lease_duration": int(ttl.Seconds())}
	}
	switch {
	case path == "executor/secrets":
		return 200, api.TaskSecrets{
			Vault: &api.VaultAccess{URL: "http://vault.invalid", CA: f.currentCA(), Valid: api.Duration(time.Minute)}}
	case path == "sys/seal-status":
		return 200, object{}
	case path == "sys/wrapping/unwrap":
		auth := object{"client_token": f.issue("", tokenTTL, f.tokenMax), "lease_duration": tokenTTL.Seconds()}
		if auth["renewable"] = !f.batch; f.batch {
			auth["token_type"] = "batch"
		}
		return 200, object{"auth": auth}
	case !f.isValidLocked(token):
		return 403, object{"errors": []string{"permission denied", "invalid token"}}
	case path == "auth/token/renew-self":
		return 200, object{"auth": renew(token, tokenTTL)}
	case path == "auth/token/revoke-self":
		f.leases[token].expires = time.Now()
		return 200, object{}
	case path == "sys/leases/renew" && !f.isValidLocked(req.ID):
		return 400, object{"errors": []string{"lease not found"}}
	case path == "sys/leases/renew":
		return 200, renew(req.ID, accountTTL)
	case path == "database/creds/shop":
		id := f.issue(token, accountTTL, f.accountMax)
		return 200, object{"lease_id": id, "renewable": true, "lease_duration": accountTTL.Seconds(),
			"data": object{"username": id, "password": id}}
	case path == "pki/issue/shop":
		return 200, object{"data": object{"certificate": f.issue("", certTTL, 0), "issuing_ca": "root",
			"expiration": time.Now().Add(certTTL).Unix()}}
	case path == "database/static-creds/shop":
		elapsed, cycle := time.Since(f.start), staticPeriod+staticDelay
		return 200, object{"data": object{"username": "shop", "password": fmt.Sprint(int(elapsed / cycle)),
			"rotation_period": staticPeriod.Seconds(), "ttl": int(max(staticPeriod-elapsed%cycle, 0).Seconds())}}
	case path == "database/static-creds/scheduled": // its TTL ignores whether the rotation has happened
		elapsed := time.Since(f.start)
		return 200, object{"data": object{"password": fmt.Sprint(int((elapsed - staticDelay) / staticPeriod)),
			"last_vault_rotation": f.start.Add((elapsed - staticDelay).Truncate(staticPeriod)),
			"ttl":                 int((staticPeriod - elapsed%staticPeriod).Seconds())}}
	case path == "database/static-creds/manual":
		return 200, object{"data": object{"password": fmt.Sprint(f.manualRotations.Load()),
			"rotation_period": 86400, "ttl": 86400}}
	}
	return 404, object{}
}

func (f *fakeVault) currentCA() string {
	if f.newCAAfter > 0 && time.Since(f.start) >= f.newCAAfter {
		return "new"
	}
	return "old"
}

// verifyingTransport trusts one CA.
type verifyingTransport struct {
	vault *fakeVault
	ca    string
}

func (t verifyingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.ca != t.vault.currentCA() {
		return nil, x509.UnknownAuthorityError{}
	}
	return t.vault.RoundTrip(r)
}
