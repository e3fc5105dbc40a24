package vault

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/vaultapi"
)

// lockedRetry is the interval between logins to a role that may be locked. A lockout ends without a file change.
const lockedRetry = 15 * time.Second

// A rejected login is repeated, since a Vault that is unwell rejects good ones too.
const (
	// firstRejectedRetry applies once, after the first rejection.
	firstRejectedRetry = 30 * time.Second
	// rejectedRetry exceeds the 15 minutes after which Vault forgets failed logins by default.
	rejectedRetry = 20 * time.Minute
)

// rejectedLogin is Vault's last rejection of a login. The zero value means that there is none.
type rejectedLogin struct {
	message string
	retryAt time.Time
}

// roleGate serializes the logins of one role. Vault locks a role after five failed logins, and a secret_id can expire
// at any moment, so even five concurrent logins would be too many.
type roleGate struct {
	succeededAt atomic.Pointer[time.Time] // the last login; nil if it has failed

	lock     chan struct{}            // guards the fields below
	rejected map[string]rejectedLogin // by fingerprint
	err      error                    // the last error that was not a rejection
	errUntil time.Time                // callers that arrived before this get err
}

// DefaultCacheDir returns the Vault.CacheDir that a user's schedulers and doctor share, or "" if there is none.
func DefaultCacheDir() string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "perigee", "vault-rejections")
}

func (v *Vault) gate(l Login) *roleGate {
	v.mu.Lock()
	defer v.mu.Unlock()
	key := l.path() + " " + l.RoleID
	if v.gates == nil {
		v.gates = map[string]*roleGate{}
	}
	if v.gates[key] == nil {
		v.gates[key] = &roleGate{lock: make(chan struct{}, 1), rejected: map[string]rejectedLogin{}}
	}
	return v.gates[key]
}

// wrappedLogin returns a wrapping token. It repeats a rejected login only rarely, or when the logins file changes.
func (v *Vault) wrappedLogin(ctx context.Context, files Files, name string) (string, error) {
	l, arrived := files.Logins[name], time.Now()
	g := v.gate(l)
	select {
	case g.lock <- struct{}{}:
		defer func() { <-g.lock }()
	case <-ctx.Done():
		return "", &vaultapi.Error{URL: v.URL, Cause: ctx.Err()}
	}
	fingerprint := fmt.Sprintf("%x", sha256.Sum256(
		fmt.Appendln(nil, v.URL, v.Namespace, l.path(), l.RoleID, l.SecretID, files.modified.UnixNano())))
	last := v.loadRejection(g, fingerprint)
	if time.Now().Before(last.retryAt) {
		return "", rejection(name, last.message)
	}
	if arrived.Before(g.errUntil) {
		return "", loginError(name, l, g.err)
	}
	// Vault counts a failure even if the caller has left, so wait for the response.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loginTimeout)
	defer cancel()
	token, err := v.client(files).WrappedLogin(ctx, l.path(), l.body(), wrapTTL)
	g.succeededAt.Store(nil)
	switch verdict := vaultapi.Classify(err); {
	case err == nil:
		g.succeededAt.Store(new(time.Now()))
		if last.message != "" {
			v.forgetRejection(g, fingerprint)
		}
		return token, nil
	case verdict.MaybeLocked:
		g.err, g.errUntil = err, time.Now().Add(lockedRetry)
	case verdict.Class == retry.Denied:
		v.saveRejection(g, fingerprint, last.next(err))
		return "", rejection(name, err.Error())
	default: // so that the queue does not wait for one timeout after another
		g.err, g.errUntil = err, time.Now()
	}
	return "", loginError(name, l, err)
}

// next returns the rejection that follows r.
func (r rejectedLogin) next(err error) rejectedLogin {
	if r.message == "" {
		return rejectedLogin{err.Error(), time.Now().Add(firstRejectedRetry)}
	}
	return rejectedLogin{err.Error(), time.Now().Add(rejectedRetry)}
}

// loadRejection returns the newest rejection of any process. A file has the message, and retryAt as its time.
func (v *Vault) loadRejection(g *roleGate, fingerprint string) rejectedLogin {
	own := g.rejected[fingerprint]
	if v.CacheDir == "" {
		return own
	}
	path := filepath.Join(v.CacheDir, fingerprint)
	info, err := os.Stat(path)
	if err != nil || info.ModTime().Before(own.retryAt) { // normally missing
		return own
	}
	message, _ := os.ReadFile(path) // only for the error
	return rejectedLogin{string(message), info.ModTime()}
}

func (v *Vault) saveRejection(g *roleGate, fingerprint string, r rejectedLogin) {
	g.rejected[fingerprint] = r
	if v.CacheDir != "" && os.MkdirAll(v.CacheDir, 0o700) == nil {
		// On failure, the next process makes one attempt of its own.
		path := filepath.Join(v.CacheDir, fingerprint)
		_ = os.WriteFile(path, []byte(r.message), 0o600)
		_ = os.Chtimes(path, r.retryAt, r.retryAt)
	}
}

func (v *Vault) forgetRejection(g *roleGate, fingerprint string) {
	delete(g.rejected, fingerprint)
	if v.CacheDir != "" {
		_ = os.Remove(filepath.Join(v.CacheDir, fingerprint)) // its time has passed, so it blocks nothing
	}
}

func rejection(name, message string) error {
	return &RoleError{
		Problem: fmt.Sprintf("the login of %s is wrong or has expired: %s", name, message),
		Advice:  "write a new secret_id to the file in secrets.vault.logins; retries are rare until that file changes",
	}
}

func loginError(name string, l Login, err error) error {
	if vaultapi.IsRetryable(err) {
		return err
	}
	advice := "check secrets.vault.namespace, and that AppRole is enabled at " + l.path()
	if vaultapi.Classify(err).MaybeLocked {
		advice = "the role may be locked after failed logins: if `vault read sys/locked-users` lists it, " +
			"unlock it or wait (15 minutes by default); otherwise " + advice
	}
	return &RoleError{Problem: fmt.Sprintf("the login of %s was denied: %v", name, err), Advice: advice}
}
