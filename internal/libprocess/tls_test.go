package libprocess_test

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

// server is an HTTPS server with libprocess's default TLS settings.
func server(t *testing.T, a *tlstest.Authority, hosts ...string) string {
	t.Helper()
	cert, key := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	a.IssueMesos(cert, key, hosts...)
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS = &tls.Config{
		Certificates: []tls.Certificate{pair},
		MaxVersion:   tls.VersionTLS12,
		CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA},
	}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestDialer_TakesACertificateForAnyNameOfTheServer(t *testing.T) {
	t.Parallel()
	a, other := tlstest.NewAuthority(t, t.TempDir()), tlstest.NewAuthority(t, t.TempDir())
	trusted, err := os.ReadFile(a.File)
	require.NoError(t, err)
	secure, err := libprocess.New(string(trusted))
	require.NoError(t, err)
	named, unnamed, foreign := server(t, a, "*.mesos.test"), server(t, a), server(t, other, "*.mesos.test")
	for _, c := range []struct{ address, name, wantErr string }{
		{named, "agent1.mesos.test", ""},
		{named, "agent1.other.test", "the certificate is for *.mesos.test, and not for 127.0.0.1 or agent1.other.test"},
		{named, "", "and not for 127.0.0.1"},
		{unnamed, "perigee test", ""}, // the common name
		{foreign, "agent1.mesos.test", "signed by unknown authority"},
	} {
		dial := secure.Dialer(new(net.Dialer).DialContext, func(context.Context, string) string { return c.name })
		conn, err := dial(t.Context(), "tcp", c.address)
		if c.wantErr != "" {
			require.ErrorContains(t, err, c.wantErr)
			continue
		}
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	}
}

func TestNew_NeedsACertificate(t *testing.T) {
	t.Parallel()
	_, err := libprocess.New("none")
	require.ErrorIs(t, err, libprocess.ErrNoCertificate)
}

func TestAlsoTrust_AddsToTheFirstCAs(t *testing.T) {
	t.Parallel()
	newCA := func() (pem, address string) {
		a := tlstest.NewAuthority(t, t.TempDir())
		text, err := os.ReadFile(a.File)
		require.NoError(t, err)
		return string(text), server(t, a, "127.0.0.1")
	}
	firstCA, first := newCA()
	secondCA, second := newCA()
	secure, err := libprocess.New(firstCA)
	require.NoError(t, err)
	dial := secure.Dialer(new(net.Dialer).DialContext, func(context.Context, string) string { return "" })
	connect := func(address string) error {
		conn, err := dial(t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	require.ErrorContains(t, connect(second), "unknown authority")
	require.NoError(t, secure.AlsoTrust(secondCA))
	require.NoError(t, connect(second))
	require.NoError(t, connect(first))
	require.NoError(t, secure.AlsoTrust(firstCA))
	require.ErrorContains(t, connect(second), "unknown authority")
}
