// Package client is a client for Perigee's HTTP API, with a typed method for each operation, resumable
// event streams, and logs that can be followed. Package cli prints what it returns.
//
// The package takes care of transport: paths, retries of writes under one idempotency key, and errors as
// *api.Problem. Package api and the server define what requests mean. The package imports nothing from
// the scheduler.
package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/internal/httpretry"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Client is a client of one Perigee scheduler. It is safe for concurrent use.
type Client struct {
	base      *url.URL
	http      *http.Client
	actor     string
	token     string
	tokenFile string
	userAgent string
	// timeout is how long to retry writes.
	timeout     time.Duration
	onLost      func(error)
	onCopying   func([]api.CopyProgress) bool // set by WithCopyProgress; may be nil
	rewriteText func(string) string           // set by WithText; may be nil
	// rootCAs are the trusted CAs, or nil for the system's.
	rootCAs    *x509.CertPool
	allowStale bool
}

// Option configures a Client.
type Option func(*Client)

// WithActor sets the name of the caller for events and the audit log.
func WithActor(actor string) Option { return func(c *Client) { c.actor = actor } }

// WithToken sends a token, or a JWT from an OIDC issuer, with each request. No token follows a redirect to another
// scheme, host or port, even with WithHTTPClient.
func WithToken(token string) Option { return func(c *Client) { c.token = token } }

// WithHTTPClient replaces the HTTP client. To follow events or logs, it must not have a Timeout.
func WithHTTPClient(h *http.Client) Option { return func(c *Client) { c.http = h } }

// WithPatience sets how long a write is retried after it first gets a 503 or may not have reached the
// scheduler. The default is 3 s, and 0 disables retries. A request that exceeds a rate limit is retried
// for at least a minute, unless d is 0. A read is tried up to five times, unless d is 0.
func WithPatience(d time.Duration) Option { return func(c *Client) { c.timeout = d } }

// WithStaleReads lets a standby respond without first catching up with the leader, which saves a round trip. A read may
// then miss a write that has just completed.
func WithStaleReads(allow bool) Option { return func(c *Client) { c.allowStale = allow } }

// WithUserAgent sets the User-Agent. The default is perigee-client.
func WithUserAgent(agent string) Option { return func(c *Client) { c.userAgent = agent } }

// WithLost sets a function to call when a wait or a stream has lost the scheduler, and an attempt to
// reconnect fails. It may be called concurrently.
func WithLost(lost func(error)) Option { return func(c *Client) { c.onLost = lost } }

// WithText sets a function that rewrites all strings in responses, except in specs and output paths,
// before they are returned. Programs that print responses pass plain.Line.
func WithText(rewrite func(string) string) Option { return func(c *Client) { c.rewriteText = rewrite } }

// New returns a client for the scheduler at base, given as http://HOST:PORT. It does not connect.
//
// base may list several schedulers of one cluster, separated by commas. The client then uses one that responds.
func New(base string, options ...Option) (*Client, error) {
	var bases []*url.URL
	for _, address := range SplitAddresses(base) {
		u, err := parseAddress(address)
		if err != nil {
			return nil, err
		}
		bases = append(bases, u)
	}
	transport := httpretry.NewTransport()
	c := &Client{
		base: bases[0], http: &http.Client{Transport: transport}, userAgent: "perigee-client",
		timeout: 3 * time.Second, onLost: func(error) {},
	}
	for _, o := range options {
		o(c)
	}
	c.configureTLS(transport)
	c.http = withRedirectPolicy(withFailover(c.http, bases))
	return c, nil
}

func parseAddress(address string) (*url.URL, error) {
	text := address
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		return nil, fmt.Errorf("%q is not the address of a scheduler: write it as http://HOST:PORT",
			secret.MaskText(address))
	}
	u.Path, u.RawPath = strings.TrimRight(u.Path, "/"), strings.TrimRight(u.RawPath, "/")
	u.RawQuery, u.Fragment = "", ""
	return u, nil
}

// Base returns the URL of the first scheduler.
func (c *Client) Base() string { return c.base.String() }

// request is an HTTP request that may be sent several times.
type request struct {
	method string
	path   string // escaped, relative to the base URL
	query  url.Values
	header http.Header
	body   []byte
	// noRetry marks a read that is about one scheduler, so that another cannot respond instead.
	noRetry bool
	// mayBeQuiet marks a response without heartbeats, whose silence the caller limits itself.
	mayBeQuiet bool
}

// send sends a request. A response other than 2xx becomes an *api.Problem. The scheduler does not process requests
// above its rate limit (429), so send retries them after the Retry-After delay.
func (c *Client) send(ctx context.Context, r request) (*http.Response, error) {
	deadline := time.Now().Add(c.rateLimitTimeout())
	for {
		resp, err := c.sendOnce(ctx, r)
		var p *rateLimitError
		if !errors.As(err, &p) {
			return resp, err
		}
		// Add jitter, so that clients do not all retry at the same time.
		wait := p.retryAfter + rand.N(p.retryAfter/4+time.Millisecond)
		if until, bounded := ctx.Deadline(); bounded && until.Before(deadline) {
			deadline = until
		}
		if time.Now().Add(wait).After(deadline) {
			return nil, p.Problem
		}
		if retry.Sleep(ctx, wait) != nil {
			return nil, p.Problem // more informative than the context's error
		}
	}
}

// rateLimitTimeout is how long to retry a request that exceeds a rate limit.
func (c *Client) rateLimitTimeout() time.Duration {
	if c.timeout == 0 {
		return 0
	}
	return max(time.Minute, c.timeout)
}

// rateLimitError is a 429 response.
type rateLimitError struct {
	*api.Problem
	retryAfter time.Duration
}

func (p *rateLimitError) Unwrap() error { return p.Problem }

// sendOnce is send without the retries for rate limits.
func (c *Client) sendOnce(ctx context.Context, r request) (*http.Response, error) {
	address := c.base.String() + r.path
	if len(r.query) > 0 {
		address += "?" + r.query.Encode()
	}
	var body io.Reader
	if r.body != nil {
		body = bytes.NewReader(r.body)
	}
	req, err := http.NewRequestWithContext(ctx, r.method, address, body)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, r.header)
	req.Header.Set("User-Agent", c.userAgent)
	if c.actor != "" {
		req.Header.Set(api.HeaderActor, c.actor)
	}
	if err := c.authorize(req.Header); err != nil {
		return nil, err
	}
	if r.body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if r.method == http.MethodGet && !c.allowStale {
		req.Header.Set(api.HeaderConsistent, "true")
	}
	resp, err := c.do(req, r)
	if err != nil {
		return nil, cmp.Or(c.schemeMismatch(err), err)
	}
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		defer resp.Body.Close()
		return nil, wrapRateLimit(resp, c.responseError(resp))
	}
	return resp, nil
}

// wrapRateLimit returns err as a *rateLimitError if it is a 429 problem. Schedulers send Retry-After in seconds; a
// proxy may leave it out or use another format.
func wrapRateLimit(resp *http.Response, err error) error {
	var p *api.Problem
	if resp.StatusCode != http.StatusTooManyRequests || !errors.As(err, &p) {
		return err
	}
	seconds, parseErr := strconv.Atoi(resp.Header.Get("Retry-After"))
	if parseErr != nil || seconds < 0 || seconds > 3600 {
		seconds = 1
	}
	return &rateLimitError{p, time.Duration(seconds) * time.Second}
}

// read sends a GET request and decodes the response.
func (c *Client) read(ctx context.Context, path string, query url.Values, out any) error {
	resp, err := c.send(ctx, request{method: http.MethodGet, path: path, query: query})
	if err != nil {
		return err
	}
	return c.decode(resp, out)
}

func (c *Client) decode(resp *http.Response, out any) error {
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
		return fmt.Errorf("read the response to %s %s: %w", resp.Request.Method, resp.Request.URL.Path, err)
	}
	c.rewrite(out)
	return nil
}

// rewrite applies WithText to a decoded response.
func (c *Client) rewrite(response any) {
	if c.rewriteText != nil {
		plain.Values(response, c.rewriteText)
	}
}

// responseError converts an error response to an error. The response may come from something other than
// Perigee, such as a proxy.
func (c *Client) responseError(resp *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if wantsTLS(resp, body) {
		return &SchemeError{c.base.String(), "https"}
	}
	if p := c.redirectProblem(resp); p != nil {
		return p
	}
	p := new(api.Problem)
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "application/problem+json") &&
		json.Unmarshal(body, p) == nil && (p.Title != "" || p.Detail != "" || len(p.Errors) > 0) {
		p.Status = resp.StatusCode
		c.explainSkew(resp, p)
		c.rewrite(p)
		return p
	}
	text := cut.Ellipsis(strings.TrimSpace(string(body)), 200)
	*p = api.Problem{Title: http.StatusText(resp.StatusCode), Status: resp.StatusCode,
		Detail: strings.TrimSpace(fmt.Sprintf("%s responded with %s: %s", resp.Request.URL, resp.Status, text))}
	c.rewrite(p)
	return p
}
