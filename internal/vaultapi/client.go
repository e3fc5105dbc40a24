// Package vaultapi is a client for the parts of Vault's and OpenBao's HTTP API that Perigee needs.
//
// HashiCorp's own client is larger than a whole executor, and agents run hundreds of those.
package vaultapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Client sends requests to a Vault server.
type Client struct {
	URL       string
	Namespace string // "" for the root namespace, and for servers that have none
	Token     string
	HTTP      *http.Client

	staleUntil time.Time // until then, a standby may not know Token
}

// Seconds is a TTL as Vault encodes it.
type Seconds int64

// Duration converts s.
func (s Seconds) Duration() time.Duration { return time.Duration(s) * time.Second }

// Response is a successful response. The fields that are set depend on the request.
type Response struct {
	LeaseID   string                     `json:"lease_id"`
	Renewable bool                       `json:"renewable"`
	TTL       Seconds                    `json:"lease_duration"`
	Data      map[string]json.RawMessage `json:"data"`
	Auth      *Auth                      `json:"auth"`
	Wrap      *struct {
		Token string `json:"token"`
	} `json:"wrap_info"`
}

// Auth describes a token.
type Auth struct {
	Token     string  `json:"client_token"`
	Type      string  `json:"token_type"`
	Renewable bool    `json:"renewable"`
	TTL       Seconds `json:"lease_duration"`
	NumUses   int     `json:"num_uses"` // 0 if unlimited
}

// BatchTokenProblem explains why tasks should not have batch tokens.
const BatchTokenProblem = "the role issues batch tokens, which cannot be renewed or revoked"

// IsBatch reports whether this is a batch token.
func (a *Auth) IsBatch() bool { return a.Type == "batch" }

// Error is a failed request.
type Error struct {
	URL     string
	Op      Op
	Status  int    // 0 without a response
	Message string // from Vault; may be ""
	Cause   error  // why there was no response
}

func (e *Error) Unwrap() error { return e.Cause }

func (e *Error) Error() string {
	switch {
	case e.Cause != nil:
		return fmt.Sprintf("Vault at %s cannot be reached: %v", e.URL, e.Cause)
	case e.Message == "Vault is sealed":
		return "Vault at " + e.URL + " is sealed"
	}
	return strings.TrimSuffix(fmt.Sprintf("Vault at %s responded %d: %s", e.URL, e.Status, e.Message), ": ")
}

// IsUnreachable reports whether a request got no response.
func IsUnreachable(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Cause != nil
}

// NewClient returns an HTTP client for Vault. It also trusts the certificates in ca, which are PEM and may be "".
func NewClient(ca string) (*http.Client, error) {
	t := &http.Transport{Proxy: http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		TLSHandshakeTimeout: 10 * time.Second, IdleConnTimeout: time.Second}
	if ca != "" {
		roots, err := x509.SystemCertPool()
		if err != nil {
			roots = x509.NewCertPool() // the machine has none
		}
		if !roots.AppendCertsFromPEM([]byte(ca)) {
			return nil, errors.New("there is no certificate in the file with Vault's CA")
		}
		t.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	return &http.Client{Transport: t, CheckRedirect: checkRedirect}, nil
}

// checkRedirect follows a standby to the active server, but not with the token in plain text.
func checkRedirect(req *http.Request, via []*http.Request) error {
	if via[0].URL.Scheme == "https" && req.URL.Scheme != "https" || len(via) > 3 {
		return fmt.Errorf("it redirects to %s", req.URL.Redacted())
	}
	return nil
}

const (
	// requestTimeout bounds one request. Vault may have to wait for a database that creates an account.
	requestTimeout  = 30 * time.Second
	maxResponseSize = 8 << 20
)

// Do sends a request for a path, with a body unless it is nil.
func (c *Client) Do(ctx context.Context, method, path string, body any) (*Response, error) {
	return c.send(ctx, request{method: method, path: path, body: body})
}

type request struct {
	op           Op
	method, path string
	query        url.Values
	body         any
	wrapTTL      time.Duration // 0 for no response wrapping
}

func (c *Client) errNotVault() error { return fmt.Errorf("the server at %s is not Vault", c.URL) }

func (c *Client) send(ctx context.Context, r request) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var text []byte
	if r.body != nil {
		var err error
		if text, err = json.Marshal(r.body); err != nil {
			return nil, err
		}
	}
	target := url.URL{Path: "/v1/" + r.path, RawQuery: r.query.Encode()}
	address := strings.TrimSuffix(c.URL, "/") + target.RequestURI()
	req, err := http.NewRequestWithContext(ctx, r.method, address, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	if r.wrapTTL > 0 {
		req.Header.Set("X-Vault-Wrap-Ttl", fmt.Sprint(int(r.wrapTTL.Seconds())))
	}
	req.Header.Set("X-Vault-Request", "true")
	if c.Token != "" {
		req.Header.Set("X-Vault-Token", c.Token)
	}
	if c.Namespace != "" {
		req.Header.Set("X-Vault-Namespace", c.Namespace)
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		if urlErr, ok := errors.AsType[*url.Error](err); ok {
			err = urlErr.Err
		}
		return nil, &Error{URL: c.URL, Cause: err}
	}
	defer resp.Body.Close()
	text, err = io.ReadAll(io.LimitReader(resp.Body, maxResponseSize))
	if err != nil {
		return nil, fmt.Errorf("read the response of Vault at %s: %w", c.URL, err)
	}
	if resp.StatusCode >= 300 {
		return nil, c.parseError(r.op, resp.StatusCode, text)
	}
	var response Response
	if len(text) > 0 {
		if err := json.Unmarshal(text, &response); err != nil {
			return nil, c.errNotVault()
		}
	}
	return &response, nil
}

// parseError returns the error in a response. Vault writes lists of them over several lines.
func (c *Client) parseError(op Op, status int, text []byte) error {
	var body struct {
		Errors, Warnings []string
	}
	_ = json.Unmarshal(text, &body) // a proxy may have responded
	var messages []string
	for line := range strings.Lines(strings.Join(append(body.Errors, body.Warnings...), "\n")) {
		line = strings.TrimPrefix(strings.TrimSpace(line), "* ")
		if line != "" && !strings.HasSuffix(line, "occurred:") {
			messages = append(messages, line)
		}
	}
	return &Error{URL: c.URL, Op: op, Status: status, Message: strings.Join(messages, "; ")}
}
