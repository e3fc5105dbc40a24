package outputs

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

const (
	// fetchTimeout is shorter than the timeout of an executor's request for grants.
	fetchTimeout = 10 * time.Second
	// reloadInterval applies to credentials without an expiry, such as those in a shared file.
	reloadInterval = 30 * time.Second
)

var fetchBackoff = retry.Backoff{Min: time.Second, Max: 15 * time.Second}

// Cached returns a Provider that refreshes credentials on the first use after half of their lifetime. If the refresh
// fails, it serves the previous credentials until they expire.
func Cached(fetch func(context.Context) (Credentials, error), log *slog.Logger) Provider {
	return (&cache{fetch: fetch, log: log}).get
}

type cache struct {
	fetch   func(context.Context) (Credentials, error)
	log     *slog.Logger
	current atomic.Pointer[Credentials]

	mu        sync.Mutex // held during a refresh
	refreshAt time.Time
	failures  int
	err       error // of the last refresh
}

func (c *cache) get() (Credentials, error) {
	if !c.mu.TryLock() {
		if creds := c.current.Load(); isValid(creds) { // a slow source delays only one caller
			return *creds, nil
		}
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	if !time.Now().Before(c.refreshAt) || c.err == nil && !isValid(c.current.Load()) {
		c.refresh()
	}
	if creds := c.current.Load(); c.err == nil || isValid(creds) {
		return *creds, nil
	}
	return Credentials{}, c.err
}

func isValid(c *Credentials) bool {
	return c != nil && (c.Expires.IsZero() || time.Now().Before(c.Expires))
}

func (c *cache) refresh() {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout) // all callers share the result
	defer cancel()
	creds, err := c.fetch(ctx)
	if err == nil && !isValid(&creds) {
		err = fmt.Errorf("the credentials from %s expired at %s", creds.Source, creds.Expires.Format(time.RFC3339))
	}
	c.err = err
	if err != nil {
		c.failures++
		c.refreshAt = time.Now().Add(fetchBackoff.Delay(c.failures))
		c.log.Error("cannot refresh S3 credentials", "error", err)
		return
	}
	if previous := c.current.Swap(&creds); previous == nil || previous.Source != creds.Source {
		c.log.Info("using S3 credentials", "source", creds.Source)
	}
	interval := reloadInterval
	if !creds.Expires.IsZero() {
		interval = max(time.Until(creds.Expires)/2, time.Second)
	}
	c.failures, c.refreshAt = 0, time.Now().Add(interval)
}
