package nameserver

import (
	"context"
	"maps"
	"net"
	"sync"
	"time"
)

const (
	// positiveTTL is how long an address is used without another lookup, and negativeTTL how long a failed lookup is
	// cached.
	positiveTTL, negativeTTL = time.Minute, 5 * time.Second
	// maxLookups is the number of concurrent lookups, and lookupTimeout the timeout of each.
	maxLookups    = 32
	lookupTimeout = 10 * time.Second
)

// hostCache caches the addresses of agents that are known by name. It returns a cached address immediately and
// refreshes it in the background. If the lookup fails, the old address remains.
type hostCache struct {
	resolve func(ctx context.Context, host string) ([]net.IP, error)
	sem     chan struct{}
	ctx     context.Context
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu      sync.Mutex
	entries map[string]*hostEntry
}

type hostEntry struct {
	ips        []net.IP
	lookedUpAt time.Time     // time of the last lookup
	pending    chan struct{} // closed when the lookup in progress ends; nil without one
}

func newHostCache(resolve func(context.Context, string) ([]net.IP, error)) *hostCache {
	h := &hostCache{resolve: resolve, sem: make(chan struct{}, maxLookups), entries: map[string]*hostEntry{}}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// close cancels all lookups. lookup must not be called afterwards.
func (h *hostCache) close() {
	h.cancel()
	h.workers.Wait()
}

// lookup returns the addresses of hosts by name. It waits for hosts without a cached address until ctx is
// done. If a host's last lookup has failed, it does so only if no other host has an address.
func (h *hostCache) lookup(ctx context.Context, names []string) map[string][]net.IP {
	found := make(map[string][]net.IP, len(names))
	waits, retries := map[string]chan struct{}{}, map[string]chan struct{}{}
	h.mu.Lock()
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			found[name] = []net.IP{ip}
			continue
		}
		k := h.entries[name]
		if k == nil {
			k = new(hostEntry)
			h.entries[name] = k
		}
		ttl := positiveTTL
		if len(k.ips) == 0 {
			ttl = negativeTTL
		}
		if k.pending == nil && time.Since(k.lookedUpAt) > ttl {
			k.pending = make(chan struct{})
			h.workers.Go(func() { h.refresh(name, k) })
		}
		found[name] = k.ips
		if len(k.ips) > 0 || k.pending == nil {
			continue
		}
		if k.lookedUpAt.IsZero() {
			waits[name] = k.pending
		} else {
			retries[name] = k.pending
		}
	}
	h.mu.Unlock()
	if !hasAnyAddress(found) {
		maps.Copy(waits, retries)
	}
	for name, done := range waits {
		select {
		case <-done:
		case <-ctx.Done():
		}
		h.mu.Lock()
		found[name] = h.entries[name].ips
		h.mu.Unlock()
	}
	return found
}

func hasAnyAddress(found map[string][]net.IP) bool {
	for _, ips := range found {
		if len(ips) > 0 {
			return true
		}
	}
	return false
}

func (h *hostCache) refresh(name string, k *hostEntry) {
	h.sem <- struct{}{}
	ctx, cancel := context.WithTimeout(h.ctx, lookupTimeout)
	ips, err := h.resolve(ctx, name)
	cancel()
	<-h.sem
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		k.ips = ips
	}
	close(k.pending)
	k.lookedUpAt, k.pending = time.Now(), nil
}
