package vaultapi

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
)

// A task's token needs the update capability on these paths. Vault's default policy grants it.
const (
	RenewTokenPath  = "auth/token/renew-self"
	RevokeTokenPath = "auth/token/revoke-self"
	RenewLeasePath  = "sys/leases/renew"
)

// MaxStandbyLag is how long a standby may take to learn of a new token.
const MaxStandbyLag = 10 * time.Second

// WrappedLogin logs in at an auth method's path. It returns a single-use wrapping token that is valid for ttl.
func (c *Client) WrappedLogin(ctx context.Context, path string, body any, ttl time.Duration) (string, error) {
	resp, err := c.send(ctx, request{op: OpLogin, method: http.MethodPost, path: path, body: body, wrapTTL: ttl})
	if err != nil {
		return "", err
	}
	if resp.Wrap == nil {
		return "", c.errNotVault()
	}
	return resp.Wrap.Token, nil
}

// Unwrap replaces the client's wrapping token with the token that it wraps.
func (c *Client) Unwrap(ctx context.Context) (*Auth, error) {
	c.staleUntil = time.Now().Add(MaxStandbyLag)
	resp, err := c.sendPastLag(ctx, request{op: OpUnwrap, method: http.MethodPost, path: "sys/wrapping/unwrap"})
	if err != nil {
		return nil, err
	}
	if resp.Auth == nil {
		return nil, c.errNotVault()
	}
	c.Token = resp.Auth.Token
	return resp.Auth, nil
}

// IsWrite reports whether Read sends these parameters as a write. Only the version of a KV secret goes in a query.
func IsWrite(params url.Values) bool {
	return len(params) > 1 || len(params) == 1 && !params.Has("version")
}

// Read reads or generates a secret.
func (c *Client) Read(ctx context.Context, path string, params url.Values) (*Response, error) {
	if !IsWrite(params) {
		return c.sendPastLag(ctx, request{op: OpRead, method: http.MethodGet, path: path, query: params})
	}
	body := map[string]string{}
	for name, values := range params {
		body[name] = strings.Join(values, ",")
	}
	return c.sendPastLag(ctx, request{op: OpRead, method: http.MethodPost, path: path, body: body})
}

// EngineOf returns the type of the secrets engine that serves a path, such as kv or pki. It uses the same endpoint as
// `vault kv`, which any token with access to the mount may read.
func (c *Client) EngineOf(ctx context.Context, path string) (engine string, err error) {
	resp, err := c.Read(ctx, "sys/internal/ui/mounts/"+path, nil)
	if err != nil {
		return "", err
	}
	_ = json.Unmarshal(resp.Data["type"], &engine) // "" if the server omits it
	return engine, nil
}

// RenewPath returns the path that Renew uses.
func RenewPath(leaseID string) string {
	if leaseID == "" {
		return RenewTokenPath
	}
	return RenewLeasePath
}

// Renew renews a lease, or the client's token if leaseID is "". It returns the granted TTL, which may be shorter.
func (c *Client) Renew(ctx context.Context, leaseID string, ttl time.Duration) (time.Duration, error) {
	body := map[string]any{"increment": int64(ttl.Seconds())}
	if leaseID != "" {
		body["lease_id"] = leaseID
	}
	resp, err := c.send(ctx, request{op: OpRenew, method: http.MethodPost, path: RenewPath(leaseID), body: body})
	if err != nil {
		return 0, err
	}
	if resp.Auth != nil {
		return resp.Auth.TTL.Duration(), nil
	}
	return resp.TTL.Duration(), nil
}

// Revoke revokes the client's token, and with it all of its leases.
func (c *Client) Revoke(ctx context.Context) error {
	_, err := c.send(ctx, request{op: OpRevoke, method: http.MethodPost, path: RevokeTokenPath})
	return err
}

// sendPastLag retries a request for as long as replication lag could explain its error.
func (c *Client) sendPastLag(ctx context.Context, r request) (*Response, error) {
	for range (retry.Backoff{Min: 100 * time.Millisecond, Max: time.Second}).Attempts(ctx) {
		if resp, err := c.send(ctx, r); !Classify(err).MaybeStale || time.Now().After(c.staleUntil) {
			return resp, err
		}
	}
	return nil, ctx.Err()
}
