package httpapi

import (
	"container/list"
	"math"
	"net/netip"
	"sync"
	"time"
)

// maxCallers is the number of callers that a rateLimiter tracks. Beyond it, the least recently seen caller is evicted,
// and gets a full bucket when it returns.
const maxCallers = 10_000

// rateLimiter has a token bucket for each caller. A nil rateLimiter allows everything.
type rateLimiter struct {
	name  string  // in metrics
	rate  float64 // per second
	burst float64

	mu      sync.Mutex
	buckets map[string]*list.Element
	recent  list.List // of *bucket, the latest caller first
}

// bucket holds the remaining allowance of one caller.
type bucket struct {
	key    string
	tokens float64
	at     time.Time // when tokens was computed
}

// newRateLimiter allows rate requests per second, with a burst of rate*seconds. A rate of 0 means no limit.
func newRateLimiter(name string, rate, seconds float64) *rateLimiter {
	if rate <= 0 {
		return nil
	}
	return &rateLimiter{name: name, rate: rate, burst: max(1, rate*seconds), buckets: map[string]*list.Element{}}
}

// take uses one unit of a caller's allowance, or returns how long the caller must wait.
func (l *rateLimiter) take(key string, now time.Time) (wait time.Duration) {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.bucket(key, now)
	if wait := l.waitTime(b); wait > 0 {
		return wait
	}
	b.tokens--
	return 0
}

// refund undoes a take.
func (l *rateLimiter) refund(key string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.buckets[key]; e != nil { // otherwise the caller's allowance is full again
		b := e.Value.(*bucket)
		b.tokens = min(l.burst, b.tokens+1)
	}
}

func (l *rateLimiter) waitTime(b *bucket) time.Duration {
	if b.tokens >= 1 {
		return 0
	}
	return time.Duration(math.Ceil((1 - b.tokens) / l.rate * float64(time.Second)))
}

func (l *rateLimiter) refill(b *bucket, now time.Time) {
	b.tokens = min(l.burst, b.tokens+max(0, now.Sub(b.at).Seconds())*l.rate)
	b.at = now
}

// bucket returns a caller's bucket, refilled up to now.
func (l *rateLimiter) bucket(key string, now time.Time) *bucket {
	if e := l.buckets[key]; e != nil {
		l.recent.MoveToFront(e)
		b := e.Value.(*bucket)
		l.refill(b, now)
		return b
	}
	l.evict(now)
	b := &bucket{key: key, tokens: l.burst, at: now}
	l.buckets[key] = l.recent.PushFront(b)
	return b
}

// evict frees a slot for one more caller, and drops full buckets, which are equivalent to none. It drops at most two
// per call, to stay fast.
func (l *rateLimiter) evict(now time.Time) {
	for range 2 {
		e := l.recent.Back()
		if e == nil {
			return
		}
		b := e.Value.(*bucket)
		l.refill(b, now)
		if b.tokens < l.burst && len(l.buckets) < maxCallers {
			return
		}
		l.recent.Remove(e)
		delete(l.buckets, b.key)
	}
}

// addressKey returns the key of an address. An IPv6 address counts as its /64 network, which usually
// belongs to a single host.
func addressKey(from string) string {
	addr, err := netip.ParseAddr(from)
	if err != nil {
		return from
	}
	if addr = addr.Unmap(); addr.Is4() {
		return addr.String()
	}
	network, err := addr.WithZone("").Prefix(64)
	if err != nil {
		return from
	}
	return network.String()
}

// lruSet is a set of bounded size. It drops the key that was added least recently.
type lruSet struct {
	mu       sync.Mutex
	elements map[[16]byte]*list.Element
	recent   list.List // of [16]byte
}

func newLRUSet() *lruSet { return &lruSet{elements: map[[16]byte]*list.Element{}} }

func (r *lruSet) add(key [16]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.elements[key]; e != nil {
		r.recent.MoveToFront(e)
		return
	}
	if len(r.elements) >= maxCallers {
		delete(r.elements, r.recent.Remove(r.recent.Back()).([16]byte))
	}
	r.elements[key] = r.recent.PushFront(key)
}

func (r *lruSet) has(key [16]byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.elements[key] != nil
}

func (r *lruSet) remove(key [16]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.elements[key]; e != nil {
		r.recent.Remove(e)
		delete(r.elements, key)
	}
}
