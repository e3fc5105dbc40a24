package mesos

import (
	"context"
	"encoding/base64"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/network"
	"github.com/perigee-sched/perigee/internal/redirect"
)

// Credentials authenticate a framework, by HTTP basic authentication. There are none if Principal is
// empty.
type Credentials struct{ Principal, Secret string }

// header returns the value of the Authorization header, "" without credentials.
func (c Credentials) header() string {
	if c.Principal == "" {
		return ""
	}
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(c.Principal+":"+c.Secret))
}

// Transport returns a transport for requests to agents, which adds the credentials. It uses no proxy. If
// secure is not nil, all requests use TLS, whatever the scheme of their URL: Mesos writes http into the
// URLs of all agents. The agent's certificate may be for the host in the URL, or for the Host of the
// request, which is the agent's name if the URL has its address.
func (c Credentials) Transport(secure *libprocess.TLS) http.RoundTripper {
	return c.transport(secure, (&network.Dialer{Timeout: 5 * time.Second}).DialContext, 10*time.Second)
}

// transport is Transport with a custom dialer and response header timeout; 0 means no timeout.
func (c Credentials) transport(
	secure *libprocess.TLS, dial libprocess.Dialer, timeout time.Duration,
) http.RoundTripper {
	t := &http.Transport{
		DialContext:           dial,
		ResponseHeaderTimeout: timeout,
		MaxIdleConns:          256, // each costs a file descriptor and two goroutines
		MaxIdleConnsPerHost:   4,
		IdleConnTimeout:       30 * time.Second,
		DisableCompression:    true,
	}
	if secure == nil {
		return c.wrap(t)
	}
	t.DialTLSContext = secure.Dialer(t.DialContext, func(ctx context.Context, _ string) string {
		host, _ := ctx.Value(hostKey{}).(string)
		return host
	})
	return c.wrap(tlsTransport{t})
}

func (c Credentials) wrap(t http.RoundTripper) http.RoundTripper {
	if c.Principal == "" {
		return t
	}
	return authTransport{t, c.header()}
}

// authTransport adds Authorization to requests that have none, unless they were redirected to another origin.
type authTransport struct {
	http.RoundTripper
	header string
}

func (a authTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Header.Get("Authorization") == "" && !redirect.HasLeftOrigin(r) {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", a.header)
	}
	return a.RoundTripper.RoundTrip(r)
}

// CloseIdleConnections is called by http.Client.
func (a authTransport) CloseIdleConnections() {
	if t, ok := a.RoundTripper.(interface{ CloseIdleConnections() }); ok {
		t.CloseIdleConnections()
	}
}

// tlsTransport sends all requests over TLS, and passes their Host to the dialer.
type tlsTransport struct{ *http.Transport }

type hostKey struct{}

func (s tlsTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(context.WithValue(r.Context(), hostKey{}, r.Host))
	r.URL.Scheme = "https"
	return s.Transport.RoundTrip(r)
}
