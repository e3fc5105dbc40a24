package cli

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"sync"

	"github.com/perigee-sched/perigee/internal/httpretry"
)

// newTransport returns a transport that trusts the certificates in ca, or the system's if it is "".
func newTransport(ca string) *http.Transport {
	t := httpretry.NewTransport()
	if ca != "" {
		t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}
		t.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	return t
}

// caTransport follows changes of the CA file, since a command that feeds a router outlasts a CA.
type caTransport struct {
	readCA func() string

	mu   sync.Mutex
	ca   string
	base *http.Transport
}

func (t *caTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.current().RoundTrip(r)
}

// current keeps the last certificates while the file has none, as when it is being rewritten.
func (t *caTransport) current() *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ca := t.readCA(); ca != "" && ca != t.ca {
		t.base.CloseIdleConnections()
		t.ca, t.base = ca, newTransport(ca)
	}
	return t.base
}
