package secrets

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/vaultapi"
)

// lease is the lifetime of a token, a dynamic secret or a certificate. Each lease has its own goroutine, so that a slow
// request for one cannot make another expire.
type lease struct {
	id      string // "" for tokens, and for certificates that Vault does not lease
	subject string // for messages
	ttl     time.Duration
	// notRenewable is the reason why the lease cannot be renewed at all, or "".
	notRenewable string

	// expiring is closed when the lease needs a replacement. Only then may other goroutines read the fields below.
	expiring chan struct{}
	expires  time.Time
	reason   string
}

func newLease(id, subject string, ttl time.Duration, renewable bool) *lease {
	l := &lease{id: id, subject: subject, ttl: ttl, expires: time.Now().Add(ttl), expiring: make(chan struct{})}
	if !renewable {
		l.notRenewable = subject + " is not renewable"
	}
	return l
}

func (l *lease) isExpiring() bool {
	select {
	case <-l.expiring:
		return true
	default:
		return false
	}
}

// maintain renews the lease for as long as possible, then marks it as expiring. A lease without a TTL never expires.
func (l *lease) maintain(ctx context.Context, client *vaultapi.Client) {
	for l.ttl > 0 && retry.Sleep(ctx, time.Until(l.expires)-l.ttl/2) == nil {
		l.reason = l.renew(ctx, client)
		if l.reason != "" && ctx.Err() == nil {
			close(l.expiring)
			return
		}
	}
}

// renew extends the lease and returns "", or returns why that is impossible. It retries until the lease has expired.
func (l *lease) renew(ctx context.Context, client *vaultapi.Client) (reason string) {
	if l.notRenewable != "" {
		return l.notRenewable
	}
	for range (retry.Backoff{Min: backoff.Min, Max: min(backoff.Max, l.ttl/8)}).Attempts(ctx) {
		sent := time.Now()
		granted, err := client.Renew(ctx, l.id, l.ttl)
		switch class := vaultapi.Classify(err).Class; {
		case ctx.Err() != nil:
			return ""
		case err == nil:
			l.expires = sent.Add(granted)
			if granted < l.ttl && granted <= l.ttl/2+time.Second { // Vault rounds to seconds
				return l.subject + " is reaching its max TTL"
			}
			return ""
		case class == retry.Expired:
			l.expires = sent
			return l.subject + " was revoked or has expired"
		case class == retry.Denied:
			return fmt.Sprintf("Vault denied renewing %s: the role needs the default policy, or update on %s",
				l.subject, vaultapi.RenewPath(l.id))
		case class != retry.Transient || isUnknownVaultCA(err) || sent.After(l.expires):
			return fmt.Sprintf("%s could not be renewed: %v", l.subject, err)
		}
		log.Printf("renew %s: %v; retrying", l.subject, err)
	}
	return ""
}
