package httpapi

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// Headers by which schedulers identify each other. Neither is ever logged.
const (
	// headerPeer proves that a request comes from another scheduler. It contains a timestamp, and a
	// signature of it and the request.
	headerPeer = "X-Perigee-Peer"
	// headerClient is the address of the original client of such a request.
	headerClient = "X-Perigee-Client"
)

// peerProofTTL is how long a proof is valid, including an allowance for clock skew. An eavesdropper can replay the
// request during that time. That reveals only a scheduler's role, or repeats an operation that the request's token
// allows.
const peerProofTTL = 2 * time.Minute

// deriveKey returns a key for one purpose, derived from the cluster's secret, or nil if there is no secret
// yet. Only the cluster's schedulers know the secret.
func deriveKey(v *engine.View, purpose string) []byte {
	secret := v.Cluster().GetSecret()
	if len(secret) == 0 {
		return nil
	}
	h := hmac.New(sha256.New, secret)
	h.Write([]byte("perigee " + purpose))
	return h.Sum(nil)
}

// signRequest adds to a request for another scheduler the address of its client, and a proof that it comes from a
// scheduler.
func (s *peers) signRequest(r *http.Request, client string) {
	r.Header.Del(headerPeer)
	r.Header.Del(headerClient)
	key := deriveKey(s.Scheduler.View(), "peer")
	if key == nil {
		return
	}
	if client != "" {
		r.Header.Set(headerClient, client)
	}
	timestamp := strconv.FormatInt(time.Now().Unix(), 10)
	r.Header.Set(headerPeer, timestamp+" "+hex.EncodeToString(peerSignature(key, r, r.URL.RequestURI(), timestamp)))
}

// peerSignature signs every field of a request that grants another scheduler more than other clients. uri is the URI
// that the sender used.
func peerSignature(key []byte, r *http.Request, uri, timestamp string) []byte {
	h := hmac.New(sha256.New, key)
	for _, part := range []string{
		timestamp, r.Method, uri, r.Header.Get(headerClient), r.Header.Get(api.HeaderForwardedBy),
		r.Header.Get("Authorization"),
	} {
		h.Write([]byte(strconv.Itoa(len(part)) + ":" + part))
	}
	return h.Sum(nil)
}

// isFromPeer reports whether a request comes from another scheduler.
func (s *peers) isFromPeer(r *http.Request) bool {
	timestamp, signature, _ := strings.Cut(r.Header.Get(headerPeer), " ")
	if signature == "" {
		return false
	}
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil || time.Since(time.Unix(seconds, 0)).Abs() > peerProofTTL {
		return false
	}
	given, err := hex.DecodeString(signature)
	key := deriveKey(s.Scheduler.View(), "peer")
	if err != nil || key == nil {
		return false
	}
	orig := *r
	if w := writerOf(r.Context()); w != nil && w.head {
		orig.Method = http.MethodHead // baseMiddleware has changed it to GET
	}
	return hmac.Equal(given, peerSignature(key, &orig, s.BasePath+r.URL.RequestURI(), timestamp))
}

// isOtherScheduler reports whether a request is another scheduler's own, rather than forwarded for a
// client.
func isOtherScheduler(c *caller, r *http.Request) bool {
	return c.peer && r.Header.Get(api.HeaderForwardedBy) == ""
}

// clientAddress returns the address of a request's client. Other schedulers and configured proxies are trusted
// to report it; otherwise it is the address of the connection.
func (s *peers) clientAddress(r *http.Request, peer bool) string {
	if client := r.Header.Get(headerClient); peer && client != "" {
		return client
	}
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		host = r.RemoteAddr
	}
	if s.Access == nil || !s.Access.isProxy(host) {
		return host
	}
	// Each proxy appends the address of its own client. Anything before an entry that is not one of our
	// proxies may be forged.
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	for _, hop := range slices.Backward(hops) {
		hop = strings.TrimSpace(hop)
		if addr, err := netip.ParseAddr(hop); err != nil {
			break
		} else if host = addr.Unmap().String(); !s.Access.isProxy(host) {
			break
		}
	}
	return host
}

func (a *Access) isProxy(host string) bool {
	addr, err := netip.ParseAddr(host)
	return err == nil && slices.ContainsFunc(a.Proxies, func(p netip.Prefix) bool { return p.Contains(addr.Unmap()) })
}

// getFromPeer decodes another scheduler's response of at most limit bytes.
func (s *peers) getFromPeer(ctx context.Context, url string, limit int64, into any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	s.signRequest(r, "")
	resp, err := s.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("it responded with %s", resp.Status)
	}
	return json.NewDecoder(io.LimitReader(resp.Body, limit)).Decode(into)
}
