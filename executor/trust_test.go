package executor_test

import (
	"crypto/tls"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

// newAgentCertificate returns a certificate, and its new CA as PEM.
func newAgentCertificate(t *testing.T) (*tls.Certificate, string) {
	dir := t.TempDir()
	authority := tlstest.NewAuthority(t, dir)
	cert, key := filepath.Join(dir, "agent.pem"), filepath.Join(dir, "agent.key")
	authority.IssueMesos(cert, key, "127.0.0.1")
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	ca, err := os.ReadFile(authority.File)
	require.NoError(t, err)
	return &pair, string(ca)
}

func TestTrust_FollowsTheAgentToANewCA(t *testing.T) {
	t.Parallel()
	oldCert, oldCA := newAgentCertificate(t)
	newCert, newCA := newAgentCertificate(t)
	var served atomic.Pointer[tls.Certificate]
	served.Store(oldCert)
	var agent atomic.Pointer[fakeAgent]
	proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		FlushInterval: -1,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", agent.Load().address
		},
	})
	proxy.Config.SetKeepAlivesEnabled(false)
	proxy.Listener = tls.NewListener(proxy.Listener, &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return served.Load(), nil },
	})
	proxy.Start()
	t.Cleanup(proxy.Close)
	d := definition("exec sleep 1000")
	d.ExecKey = "key"
	r := start(t, d, option{agent: agent.Store, env: []string{
		"MESOS_AGENT_ENDPOINT=" + proxy.Listener.Addr().String(), "PERIGEE_AGENT_TLS=1", "PERIGEE_AGENT_CA=" + oldCA,
	}})
	require.Equal(t, api.Trust{AgentCA: oldCA}.Digest(), r.await("RUNNING").report.TrustDigest)

	served.Store(newCert)
	trust := api.Trust{AgentCA: newCA}
	r.agent.event(map[string]any{"type": "MESSAGE", "message": map[string]any{"data": trust.Sign(d.ExecKey)}})
	r.awaitMatch("the confirmation", func(s status) bool { return s.report.TrustDigest == trust.Digest() })
}
