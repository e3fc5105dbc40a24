package httpapi

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// A scheduler warns when others on the network could read tokens, or do everything.
func TestWarnIfExposed(t *testing.T) {
	t.Parallel()
	output := func(ip net.IP, o Options) string {
		var log bytes.Buffer
		o.Log = slog.New(slog.NewTextHandler(&log, nil))
		(&handlerDeps{Options: o}).warnIfExposed(&net.TCPAddr{IP: ip, Port: 7300})
		return log.String()
	}
	outside, loopback := net.IPv4(10, 0, 0, 5), net.IPv6loopback
	require.Contains(t, output(outside, Options{}), "whoever reaches it may run anything on the cluster")
	require.Contains(t, output(outside, Options{Access: &Access{}}), "tokens can be intercepted")
	require.Empty(t, output(outside, Options{Access: &Access{}, TLS: &tls.Config{}}))
	require.Empty(t, output(loopback, Options{}))
	require.Empty(t, output(loopback, Options{Access: &Access{}}))
}
