package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

// mesosClient returns a client for masters and agents with TLS, which have only old ciphers by default.
func mesosClient(authority *tlstest.Authority) *http.Client {
	return &http.Client{Timeout: 15 * time.Second,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
			RootCAs:      authority.Pool,
			CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA}}}}
}

// CheckMesosTLS returns why the installed Mesos cannot serve TLS, or nil if it can. A build without libevent may drop
// connections, or stop accepting them after a few, from any client. So a master is tried without Perigee.
func CheckMesosTLS(t *testing.T) error {
	t.Helper()
	if !mesostest.HasSSL() {
		return errors.New("this Mesos was built without SSL")
	}
	dir := t.TempDir()
	authority, files := tlstest.NewAuthority(t, dir), &mesostest.TLS{
		Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem"),
	}
	authority.IssueMesos(files.Cert, files.Key, "127.0.0.1")
	master, client := mesostest.New(t, mesostest.Options{TLS: files}).Master(), mesosClient(authority)
	for n := range 100 {
		resp, err := client.Get("https://" + master + "/health")
		require.NotErrorAs(t, err, new(*tls.CertificateVerificationError))
		if err != nil {
			return fmt.Errorf("a master of this Mesos fails to serve TLS, at request %d for /health: %w", n+1, err)
		}
		resp.Body.Close()
	}
	return nil
}
