package httpapi

import (
	"container/list"
	"math"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// maxCallers is the number of callers that a rateLimiter tracks. Beyond it, the least recently seen caller is evicted,
// and gets a full bucket when it returns.
const maxCallers = 10_000

// rateLimiter has a token bucket for each caller. A nil rateLimiter allows everything.
type rateLimiter struct {
	name  string // in metrics
	rate  rate.Limit
	burst int

	mu      sync.Mutex
	buckets map[string]*list.Element
	recent  list.List // of *bucket, the latest caller first
}

// bucket holds the remaining allowance of one caller.
type bucket struct {
	key string
	*rate.Limiter
}

// newRateLimiter allows perSecond requests per second, with a burst of perSecond*seconds. A rate of 0 means no limit.
func newRateLimiter(name string, perSecond, seconds float64) *rateLimiter {
	if perSecond <= 0 {
		return nil
	}
	burst := max(1, int(math.Round(perSecond*seconds)))
	return &rateLimiter{name: name, rate: rate.Limit(perSecond), burst: burst, buckets: map[string]*list.Element{}}
}

// take uses one unit of a caller's allowance, or returns how long the caller must wait.
func (l *rateLimiter) take(key string, now time.Time) (wait time.Duration) {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	reservation := l.bucket(key, now).ReserveN(now, 1)
	if wait = reservation.DelayFrom(now); wait > 0 {
		reservation.CancelAt(now)
	}
	return wait
}

// refund undoes a take.
func (l *rateLimiter) refund(key string, now time.Time) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.buckets[key]; e != nil { // otherwise the caller's allowance is full again
		e.Value.(*bucket).ReserveN(now, -1) // Reservation.Cancel does nothing once its time has passed
	}
}

// bucket returns a caller's bucket.
func (l *rateLimiter) bucket(key string, now time.Time) *bucket {
	if e := l.buckets[key]; e != nil {
		l.recent.MoveToFront(e)
		return e.Value.(*bucket)
	}
	l.evict(now)
	b := &bucket{key: key, Limiter: rate.NewLimiter(l.rate, l.burst)}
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
		if b.TokensAt(now) < float64(l.burst) && len(l.buckets) < maxCallers {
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
