package httpapi

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/network"
)

const (
	// forwardTimeout bounds a request forwarded to the leader. It exceeds the leader's own wait for its
	// journal.
	forwardTimeout = commitTimeout + 10*time.Second
	// connectTimeout bounds the connection to the leader. A scheduler that takes longer counts as down.
	connectTimeout = 3 * time.Second
)

// peers sends requests to the other schedulers of the cluster, and recognizes theirs.
type peers struct {
	*handlerDeps
	transport *http.Transport
}

func peerTransport(tlsConfig func() *tls.Config) *http.Transport {
	dialer := &network.Dialer{Timeout: connectTimeout}
	return &http.Transport{ // ignores proxies of the environment
		DialContext: dialer.DialContext,
		DialTLSContext: func(ctx context.Context, protocol, address string) (net.Conn, error) {
			return dialTLS(ctx, dialer, tlsConfig, protocol, address)
		},
		MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute,
		ResponseHeaderTimeout: api.MaxWait + forwardTimeout, // of a delegated long poll
	}
}

// dialTLS connects to another scheduler over TLS. A failure before the connection is complete has changed
// nothing, so it is reported as a dial error.
func dialTLS(
	ctx context.Context, dialer *network.Dialer, tlsConfig func() *tls.Config, protocol, address string,
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout) // includes the handshake
	defer cancel()
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if tlsConfig != nil {
		config = tlsConfig()
	}
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(address) // the dialer reports an invalid address
	}
	plain, err := dialer.DialContext(ctx, protocol, address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		plain.Close()
		return nil, &net.OpError{Op: "dial", Net: protocol, Err: err}
	}
	return conn, nil
}

// schedulerPath is where a scheduler describes itself.
const schedulerPath = "/v1/scheduler"
