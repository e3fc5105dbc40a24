package leader

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// dialTimeout bounds connecting to a scheduler, with the TLS handshake.
const dialTimeout = 10 * time.Second

// Trust holds a task's current api.Trust for all of its clients. A nil or zero Trust means the system roots.
type Trust struct{ current atomic.Pointer[api.Trust] }

// Set replaces the certificates for all later connections.
func (t *Trust) Set(trust api.Trust) { t.current.Store(&trust) }

// Get returns the current certificates.
func (t *Trust) Get() api.Trust {
	if t == nil || t.current.Load() == nil {
		return api.Trust{}
	}
	return *t.current.Load()
}

func (t *Trust) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := tls.Dialer{
		NetDialer: &net.Dialer{Timeout: dialTimeout},
		Config:    &tls.Config{RootCAs: t.roots(), MinVersion: tls.VersionTLS12},
	}
	return dialer.DialContext(ctx, network, address)
}

func (t *Trust) roots() *x509.CertPool {
	trust := t.Get()
	roots := x509.NewCertPool()
	if trust.CA != "" {
		roots.AppendCertsFromPEM([]byte(trust.CA))
		return roots
	}
	if system, err := x509.SystemCertPool(); err == nil {
		roots = system
	}
	roots.AppendCertsFromPEM([]byte(trust.ExtraCA))
	return roots
}
