package secrets

import (
	"context"
	"crypto/x509"
	"errors"
	"log"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/vaultapi"
)

const revokeTimeout = 5 * time.Second

// session owns a task's Vault tokens, and the goroutines that renew and rotate its credentials.
type session struct {
	secrets *Secrets
	ctx     context.Context // ends with close
	cancel  context.CancelFunc
	workers sync.WaitGroup
	// current is the token for rotations, which therefore rarely need a scheduler. It may be nil.
	current atomic.Pointer[token]
}

// token is a Vault token. Vault revokes the leases of a token when that expires or is revoked.
type token struct {
	client *vaultapi.Client
	lease  *lease
	batch  bool
	ctx    context.Context // ends when the token has expired or is revoked
	revoke context.CancelFunc
}

// openSession reads all sources, and keeps their values valid until close. access was requested at the given time.
func (s *Secrets) openSession(ctx context.Context, access *api.VaultAccess, requested time.Time, all sources) error {
	v := &session{secrets: s}
	v.ctx, v.cancel = context.WithCancel(context.WithoutCancel(ctx))
	t, err := v.unwrap(ctx, access, requested)
	if err == nil {
		err = v.readAll(ctx, t, all)
	}
	if err != nil {
		v.close()
		return err
	}
	s.session = v
	return nil
}

func (v *session) readAll(ctx context.Context, t *token, all sources) error {
	var expiring []*credential
	values := map[string][]byte{}
	for _, location := range slices.Sorted(maps.Keys(all)) {
		c, err := v.read(ctx, t, all[location])
		if err != nil {
			return err
		}
		maps.Copy(values, c.values)
		if c.lease != nil || c.static {
			expiring = append(expiring, c)
		}
	}
	if err := v.secrets.store(values); err != nil {
		return err
	}
	if len(expiring) == 0 { // the values stay valid without the token
		t.revoke()
	}
	v.current.Store(t)
	for _, c := range expiring {
		v.workers.Go(func() { v.rotateLoop(c) })
	}
	return nil
}

// close revokes all tokens and their leases.
func (v *session) close() {
	v.cancel()
	v.workers.Wait()
}

// isUnknownVaultCA reports whether Vault's certificate is from a CA that a login did not come with. A new login has the
// scheduler's current secrets.vault.ca.
func isUnknownVaultCA(err error) bool {
	var e *vaultapi.Error
	return errors.As(err, &e) && errors.As(e.Cause, new(x509.UnknownAuthorityError))
}

// unwrap exchanges a scheduler's wrapping token for a token, and starts renewing that.
func (v *session) unwrap(ctx context.Context, access *api.VaultAccess, requested time.Time) (*token, error) {
	if access == nil {
		return nil, permanentf("the schedulers have no access to Vault: set secrets.vault.url in their configuration")
	}
	httpClient, err := v.secrets.newVaultHTTP(access.CA)
	if err != nil {
		return nil, permanentError{err}
	}
	anonymous := vaultapi.Client{URL: access.URL, Namespace: access.Namespace, HTTP: httpClient}
	v.secrets.vaultProbe.Store(&anonymous)
	client := anonymous
	client.Token = access.Token
	auth, err := client.Unwrap(ctx)
	if vaultapi.Classify(err).Class == retry.Expired && time.Since(requested) < access.Valid.Std() {
		return nil, permanentf("somebody else has used this task's login to Vault, and may have read its secrets: " +
			"find out from Vault's audit log who unwrapped it, and rotate them")
	}
	if err != nil {
		return nil, err
	}
	t := &token{client: &client, batch: auth.IsBatch()}
	t.lease = newLease("", "the task's Vault token", auth.TTL.Duration(), auth.Renewable)
	if t.batch {
		t.lease.notRenewable = vaultapi.BatchTokenProblem + ": set token_type=service"
	}
	t.ctx, t.revoke = context.WithCancel(v.ctx)
	v.workers.Go(t.maintain)
	return t, nil
}

// maintain renews the token until it expires, or revokes it when its context ends before that.
func (t *token) maintain() {
	defer t.client.HTTP.CloseIdleConnections()
	defer t.revoke()
	t.lease.maintain(t.ctx, t.client)
	// The extra second covers Vault's rounding, so that no token outlives its task.
	if t.lease.isExpiring() && retry.Sleep(t.ctx, time.Until(t.lease.expires)+time.Second) == nil {
		return
	}
	<-t.ctx.Done()
	const prefix = "the task's Vault token and its leases stay valid until they expire: "
	if t.batch {
		log.Print(prefix, t.lease.notRenewable)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), revokeTimeout)
	defer cancel()
	if err := t.client.Revoke(ctx); err != nil {
		log.Printf(prefix+"update %s: %v", vaultapi.RevokeTokenPath, err)
	}
}
