package secrets

import (
	"bytes"
	"fmt"
	"log"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

// Vault rotates a static role some seconds after its TTL has reached zero. Polling slows down if that takes longer.
var staticPoll = retry.Backoff{Min: time.Second, Max: 30 * time.Second}

const (
	pollsPerStep = 15
	// maxStaticAge bounds how long a manual rotation of a static role, which no TTL announces, goes unnoticed.
	maxStaticAge = time.Minute
)

// rotateLoop replaces one credential whenever it is about to expire. A replaced credential is still renewed for as
// long as Vault allows, because processes may hold it.
func (v *session) rotateLoop(c *credential) {
	for overdue := 0; ; {
		if time.Now().Before(c.nextRotation) {
			overdue = 0
		}
		overdue++
		storeAt, ok := v.awaitRotation(c, staticPoll.Delay(1+overdue/pollsPerStep))
		if !ok {
			return
		}
		next := v.rotate(c, storeAt)
		if next == nil {
			return
		}
		if c.static {
			// With a rotation_schedule, the TTL jumps to the next period before Vault has rotated the password.
			if next.isUnrotated(c) && c.nextRotation.Before(next.nextRotation) {
				next.nextRotation = c.nextRotation
			}
			changed := slices.DeleteFunc(c.variables, func(name string) bool {
				return bytes.Equal(c.values[name], next.values[name])
			})
			if len(changed) > 0 {
				v.secrets.task.OnExpiry(fmt.Sprintf("%s expired: Vault has rotated the static role %s",
					strings.Join(changed, ", "), c.source.path))
			}
		}
		c = next
	}
}

// isUnrotated reports whether c is a static role that Vault has not rotated since old was read.
func (c *credential) isUnrotated(old *credential) bool {
	return c.static && c.lastRotation == old.lastRotation && maps.EqualFunc(c.values, old.values, bytes.Equal)
}

// awaitRotation blocks until c must be read again, and returns the earliest time to store the new values. ok is false
// if that will never be necessary.
func (v *session) awaitRotation(c *credential, minPoll time.Duration) (storeAt time.Time, ok bool) {
	if c.lease == nil {
		delay := max(min(time.Until(c.nextRotation), maxStaticAge), minPoll)
		return storeAt, c.static && retry.Sleep(v.ctx, delay) == nil
	}
	owner := c.lease // a certificate without a Vault lease outlives its token
	var isReported atomic.Bool
	v.workers.Go(func() { v.reportExpiry(c, c.lease, &isReported) })
	if c.lease.id != "" {
		owner = c.token.lease
		v.workers.Go(func() { v.reportExpiry(c, owner, &isReported) })
	}
	expiring := c.lease
	select {
	case <-c.lease.expiring:
	case <-owner.expiring:
		expiring = owner
	case <-v.ctx.Done():
		return storeAt, false
	}
	if v.isSplit(c) {
		storeAt = expiring.expires
	}
	log.Printf("rotating %s: %s", c.source.path, expiring.reason)
	return storeAt, v.ctx.Err() == nil
}

// isSplit reports whether the task has some fields of c in files, and others only in variables. Rotating those files
// early would pair a new password with the old user name.
func (v *session) isSplit(c *credential) bool {
	inFiles := map[string]bool{}
	for name, field := range c.source.fields {
		if v.secrets.task.Secrets[name].File {
			inFiles[field] = true
		}
	}
	isOnlyVariable := func(name string) bool { return !inFiles[c.source.fields[name]] }
	return len(inFiles) > 0 && slices.ContainsFunc(c.variables, isOnlyVariable)
}

// reportExpiry requests a new task if c is in variables and l, its lease or its token's, is expiring. Instances that
// started together expire together, so it picks a random time in the first half of the remaining TTL.
func (v *session) reportExpiry(c *credential, l *lease, isReported *atomic.Bool) {
	if len(c.variables) == 0 {
		return
	}
	select {
	case <-l.expiring:
	case <-c.ctx.Done():
	}
	if !l.isExpiring() || retry.Sleep(v.ctx, rand.N(max(time.Until(l.expires)/2, 1))) != nil {
		return
	}
	if isReported.Swap(true) {
		return
	}
	select {
	case <-c.reread: // until then, a new task could not get the credential either
	case <-v.ctx.Done():
		return
	}
	if l.id != "" && c.token.batch && c.token.lease.isExpiring() &&
		c.token.lease.expires.Sub(l.expires) < 2*time.Second {
		l = c.token.lease // a batch token caps its leases, which looks like their own max TTL
	}
	tense := "will expire at"
	if !time.Now().Before(l.expires) {
		tense = "expired by"
	}
	v.secrets.task.OnExpiry(fmt.Sprintf("%s %s %s: %s",
		strings.Join(c.variables, ", "), tense, l.expires.UTC().Format("15:04:05 UTC"), l.reason))
}

// rotate reads old's source again and stores its values. It retries until it succeeds, or returns nil after close.
func (v *session) rotate(old *credential, storeAt time.Time) *credential {
	src := old.source
	markReread := sync.OnceFunc(func() { close(old.reread) })
	var c *credential
	var err error
	for failures := 0; sleepBackoff(v.ctx, failures) == nil; failures++ {
		if c == nil || c.lease != nil && c.lease.isExpiring() {
			c, err = v.reread(src, leaderMayHaveChanged(err))
			v.reportReread(old, err)
		}
		if c != nil {
			markReread()
		}
		if c != nil && time.Now().Before(storeAt) {
			_ = retry.Sleep(v.ctx, time.Until(storeAt)) // the loop ends with the context
			failures = -1
			continue // c may be expiring by now
		}
		if c != nil && c.isUnrotated(old) {
			return c // rewriting the files would make programs that watch them reload
		}
		if c != nil { // kept if storing fails, because some files may already hold it
			if err = v.secrets.store(c.values); err == nil {
				return c
			}
		}
		if v.ctx.Err() == nil {
			log.Printf("rotate %s: %v; retrying", src.path, err)
		}
	}
	return nil
}

// reportReread reports when the leased variables of c can no longer be read, and when they can again.
func (v *session) reportReread(c *credential, err error) {
	if c.lease == nil || len(c.variables) == 0 || c.isBlocked == (err != nil) || v.ctx.Err() != nil {
		return
	}
	c.isBlocked = err != nil
	v.secrets.task.OnBlocked(strings.Join(c.variables, ", "), err)
}

// reread reads with the current token, or with a new one if that is expiring or was rejected.
func (v *session) reread(src *source, findLeader bool) (*credential, error) {
	if t := v.current.Load(); t != nil && !t.lease.isExpiring() {
		c, err := v.read(v.ctx, t, src)
		if !isPermanent(err) && !isUnknownVaultCA(err) {
			return c, err
		}
	}
	requested := time.Now()
	resp, err := v.secrets.queryScheduler(v.ctx, findLeader, true)
	if err != nil {
		return nil, err
	}
	t, err := v.unwrap(v.ctx, resp.Vault, requested)
	if err != nil {
		return nil, err
	}
	c, err := v.read(v.ctx, t, src)
	if err != nil {
		t.revoke()
		return nil, err
	}
	v.current.Store(t)
	return c, nil
}
