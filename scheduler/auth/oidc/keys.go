package oidc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/perigee-sched/perigee/api/access"
)

const (
	// keysTTL is how long to use keys before refetching them. It bounds the use of a key that the issuer has withdrawn.
	// maxKeysAge applies instead while the issuer is unavailable.
	keysTTL    = 10 * time.Minute
	maxKeysAge = 24 * time.Hour
	// minFetchInterval is the shortest interval between two requests to the issuer, whatever tokens callers
	// present. requestTimeout bounds each request.
	minFetchInterval = 5 * time.Second
	requestTimeout   = 5 * time.Second
	// refreshGrace is how long after the start of a refresh callers wait for it, if the cached keys will do.
	refreshGrace = 500 * time.Millisecond
	// maxResponseBytes is the maximum size of the issuer's responses.
	maxResponseBytes = 1 << 20
)

// keySet fetches and caches the keys that an issuer signs with. It implements oidc.KeySet.
type keySet struct {
	issuer string
	client *http.Client
	now    func() time.Time
	log    *slog.Logger

	mu          sync.Mutex
	all         []jose.JSONWebKey
	meta        metadata  // about signing in
	fetchedAt   time.Time // when both were fetched
	attemptedAt time.Time // when the last request to the issuer was made
	err         error     // of that request
	refresh     *refresh  // nil unless that request is in flight
}

// refresh is a request to the issuer, which all callers share.
type refresh struct {
	done     chan struct{}
	graceEnd time.Time
}

// wait blocks until the refresh is done. With usable keys, it gives up on an issuer that is slow.
func (r *refresh) wait(hasUsableKeys bool) {
	var graceOver <-chan time.Time
	if hasUsableKeys {
		graceOver = time.After(time.Until(r.graceEnd))
	}
	select {
	case <-r.done:
	case <-graceOver:
	}
}

// VerifySignature implements oidc.KeySet. For an unknown key it refetches the keys, since the key may be new.
func (k *keySet) VerifySignature(ctx context.Context, jwt string) ([]byte, error) {
	payload, err := k.verify(jwt)
	if result, ok := ctx.Value(verifyResultKey{}).(*verifyResult); ok {
		result.err = err
	}
	return payload, err
}

// verifyResult passes on the error of a failed signature check through the context, because go-oidc keeps only
// its text.
type verifyResult struct{ err error }

type verifyResultKey struct{}

func (k *keySet) verify(jwt string) ([]byte, error) {
	signatures := make([]jose.SignatureAlgorithm, len(algorithms))
	for i, a := range algorithms {
		signatures[i] = jose.SignatureAlgorithm(a)
	}
	jws, err := jose.ParseSignedCompact(jwt, signatures)
	if err != nil {
		return nil, err
	}
	all, err := k.get(false)
	if err != nil {
		return nil, err
	}
	if payload, ok := verifyWithAny(jws, all); ok {
		return payload, nil
	}
	if hasKeyID(jws, all) {
		return nil, fmt.Errorf("the signature is not the issuer's")
	}
	if all, err = k.get(true); err != nil {
		return nil, err
	}
	if payload, ok := verifyWithAny(jws, all); ok {
		return payload, nil
	}
	return nil, fmt.Errorf("the issuer has no key %q", jws.Signatures[0].Header.KeyID)
}

func verifyWithAny(jws *jose.JSONWebSignature, all []jose.JSONWebKey) ([]byte, bool) {
	id := jws.Signatures[0].Header.KeyID
	for i := range all {
		if id != "" && all[i].KeyID != id || all[i].Use == "enc" {
			continue
		}
		if payload, err := jws.Verify(&all[i]); err == nil {
			return payload, true
		}
	}
	return nil, false
}

func hasKeyID(jws *jose.JSONWebSignature, all []jose.JSONWebKey) bool {
	for i := range all {
		if all[i].KeyID != "" && all[i].KeyID == jws.Signatures[0].Header.KeyID {
			return true
		}
	}
	return false
}

// get returns the keys. It refetches them if they are stale or force is set, unless the last attempt was less than
// minFetchInterval ago.
func (k *keySet) get(force bool) ([]jose.JSONWebKey, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.now()
	isDue := force || now.Sub(k.fetchedAt) >= keysTTL
	hasUsableKeys := !force && k.all != nil && now.Sub(k.fetchedAt) < maxKeysAge
	if isDue && k.refresh == nil && now.Sub(k.attemptedAt) >= minFetchInterval {
		k.attemptedAt = now
		k.refresh = &refresh{make(chan struct{}), time.Now().Add(refreshGrace)}
		go k.runRefresh() // ends within requestTimeout
	}
	if r := k.refresh; r != nil && isDue {
		k.mu.Unlock()
		r.wait(hasUsableKeys)
		k.mu.Lock()
	}
	if k.err != nil && !hasUsableKeys {
		return nil, fmt.Errorf("%w: cannot fetch the keys of the OIDC issuer %s", access.ErrUnavailable, k.issuer)
	}
	return k.all, nil
}

func (k *keySet) runRefresh() {
	fetched, err := k.fetch()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.err = err
	if err == nil {
		k.all, k.fetchedAt = fetched, k.attemptedAt
	} else {
		k.log.Warn("cannot fetch the OIDC issuer's keys", "issuer", k.issuer, "error", err)
	}
	close(k.refresh.done)
	k.refresh = nil
}

// metadata returns the issuer's metadata about signing in, which is as fresh as the keys.
func (k *keySet) metadata() (metadata, error) {
	if _, err := k.get(false); err != nil {
		return metadata{}, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.meta, nil
}

// fetch downloads the issuer's metadata and keys. All callers share the result, so it does not use the context of
// one of them.
func (k *keySet) fetch() ([]jose.JSONWebKey, error) {
	ctx, cancel := context.WithTimeout(oidc.ClientContext(context.Background(), k.client), requestTimeout)
	defer cancel()
	provider, err := oidc.NewProvider(ctx, k.issuer)
	if err != nil {
		return nil, err
	}
	var doc struct {
		Keys string `json:"jwks_uri"`
		metadata
	}
	if err := provider.Claims(&doc); err != nil {
		return nil, err
	}
	doc.endpoint = provider.Endpoint()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, doc.Keys, nil)
	if err != nil {
		return nil, err
	}
	resp, err := k.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s responds with %s", doc.Keys, resp.Status)
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&set); err != nil {
		return nil, fmt.Errorf("read %s: %w", doc.Keys, err)
	}
	all := []jose.JSONWebKey{}
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) == nil && key.Valid() && key.IsPublic() { // skip keys of unsupported kinds
			all = append(all, key)
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.meta = doc.metadata
	return all, nil
}

// limitResponses returns a client that bounds the size of responses.
func limitResponses(c *http.Client) *http.Client {
	bounded := *c
	inner := c.Transport
	if inner == nil {
		inner = http.DefaultTransport
	}
	bounded.Transport = limitTransport{inner}
	return &bounded
}

type limitTransport struct{ inner http.RoundTripper }

func (b limitTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.inner.RoundTrip(r)
	if err == nil {
		resp.Body = struct {
			io.Reader
			io.Closer
		}{io.LimitReader(resp.Body, maxResponseBytes), resp.Body}
	}
	return resp, err
}
