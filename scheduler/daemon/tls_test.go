package daemon

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

// tlsFixture is a scheduler's TLS configuration, with files and a clock controlled by the test.
type tlsFixture struct {
	*testing.T
	*tlstest.Authority
	cert, key string
	log       bytes.Buffer
	at        time.Time
	process   *process
}

func newTLSFixture(t *testing.T) *tlsFixture {
	t.Helper()
	dir := t.TempDir()
	s := &tlsFixture{
		T:         t,
		Authority: tlstest.NewAuthority(t, dir),
		cert:      filepath.Join(dir, "cert.pem"),
		key:       filepath.Join(dir, "key.pem"),
		at:        time.Now(),
	}
	c := &config.Server{API: config.API{TLS: config.TLS{Cert: s.cert, Key: s.key, CA: s.File}}}
	s.process = &process{
		url: "https://127.0.0.1:7300",
		Options: Options{
			Config: c, Now: func() time.Time { return s.at }, Log: slog.New(slog.NewTextHandler(&s.log, nil)),
		},
	}
	return s
}

// presentedSerial returns the serial number of the certificate presented in a handshake.
func (s *tlsFixture) presentedSerial(c *tls.Config) int64 {
	s.T.Helper()
	cert, err := c.GetCertificate(nil)
	require.NoError(s.T, err)
	return cert.Leaf.SerialNumber.Int64()
}

func TestTLS_CertificateIsReloaded(t *testing.T) {
	t.Parallel()
	s := newTLSFixture(t)
	first := s.Issue(s.cert, s.key)
	c, err := s.process.apiTLS()
	require.NoError(t, err)
	require.EqualValues(t, tls.VersionTLS12, c.MinVersion)
	require.Equal(t, first, s.presentedSerial(c))

	second := s.Issue(s.cert, s.key)
	require.Equal(t, first, s.presentedSerial(c), "files are checked at most once a second")
	s.at = s.at.Add(time.Second)
	require.Equal(t, second, s.presentedSerial(c))
	require.Contains(t, s.log.String(), "the API's certificate reloaded")

	// A new certificate without its key, as between two renames, is not used.
	third := s.Issue(s.cert, s.key+".third")
	s.at = s.at.Add(time.Second)
	require.Equal(t, second, s.presentedSerial(c))
	require.Contains(t, s.log.String(), "keeping the previous one")
	require.Contains(t, s.log.String(), "does not match")
	logged := s.log.Len()
	s.at = s.at.Add(time.Second)
	require.Equal(t, second, s.presentedSerial(c))
	require.Equal(t, logged, s.log.Len(), "it is reported once")
	require.NoError(t, os.Rename(s.key+".third", s.key))
	s.at = s.at.Add(time.Second)
	require.Equal(t, third, s.presentedSerial(c))

	// An expired or missing certificate is not used either.
	s.IssueUntil(s.cert, s.key, s.at.Add(-time.Minute))
	s.at = s.at.Add(time.Second)
	require.Equal(t, third, s.presentedSerial(c))
	require.Contains(t, s.log.String(), "has expired")
	require.NoError(t, os.Remove(s.cert))
	s.at = s.at.Add(time.Second)
	require.Equal(t, third, s.presentedSerial(c))
	last := s.Issue(s.cert, s.key)
	s.at = s.at.Add(time.Second)
	require.Equal(t, last, s.presentedSerial(c))
}

func TestTLS_ReportsInvalidFiles(t *testing.T) {
	t.Parallel()
	s := newTLSFixture(t)
	_, err := s.process.apiTLS()
	require.ErrorContains(t, err, "api.tls.cert: open "+s.cert+": no such file")
	s.Issue(s.cert, s.key)
	require.NoError(t, os.Remove(s.key))
	_, err = s.process.apiTLS()
	require.ErrorContains(t, err, "api.tls.key: open "+s.key+": no such file")
	s.Issue(s.cert+".other", s.key)
	_, err = s.process.apiTLS()
	require.ErrorContains(t, err, "private key does not match public key; they must be a certificate and its key")
	require.NoError(t, os.WriteFile(s.cert, []byte("nothing"), 0o600))
	_, err = s.process.apiTLS()
	require.ErrorContains(t, err, "failed to find any PEM data in certificate")
	s.IssueUntil(s.cert, s.key, s.at.Add(-time.Minute))
	_, err = s.process.apiTLS()
	require.NoError(t, err, "a scheduler that starts needs one")
	require.Contains(t, s.log.String(), "has expired or is not valid yet")
	s.Issue(s.cert, s.key)
	s.process.url = "https://perigee.example.com"
	_, err = s.process.apiTLS()
	require.NoError(t, err)
	require.Contains(t, s.log.String(), "does not match the host of api.public_url")

	_, err = s.process.peerTLS()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(s.File, []byte("nothing"), 0o600))
	_, err = s.process.peerTLS()
	require.ErrorContains(t, err, "api.tls.ca: "+s.File+" has no certificate in PEM format")
	s.process.Config.API.TLS = config.TLS{}
	c, err := s.process.apiTLS()
	require.NoError(t, err)
	require.Nil(t, c)
	trust, err := s.process.peerTLS()
	require.NoError(t, err)
	require.Nil(t, trust, "the system's authorities")
}

// Authorities are reloaded too, so that new ones can be added before the certificates that they sign.
func TestTLS_AuthoritiesAreReloaded(t *testing.T) {
	t.Parallel()
	s := newTLSFixture(t)
	trust, err := s.process.peerTLS()
	require.NoError(t, err)
	require.True(t, trust().RootCAs.Equal(s.Pool))
	other := tlstest.NewAuthority(t, t.TempDir())
	require.NoError(t, os.Rename(other.File, s.File))
	s.at = s.at.Add(time.Second)
	require.True(t, trust().RootCAs.Equal(other.Pool))
}

func TestTLS_WarnsOfAMesosCAThatExecutorsDoNotGet(t *testing.T) {
	t.Parallel()
	s := newTLSFixture(t)
	pem, err := os.ReadFile(s.File)
	require.NoError(t, err)
	s.process.Config.Mesos = config.Mesos{TLS: true, CA: s.File}
	open := func(size int) string {
		require.NoError(t, os.WriteFile(s.File, append(bytes.Repeat([]byte("\n"), size-len(pem)), pem...), 0o600))
		require.NoError(t, s.process.openMesos())
		return s.log.String()
	}
	require.Empty(t, open(64<<10))
	require.Contains(t, s.process.executorTrust().AgentCA, string(pem))
	require.Contains(t, open(64<<10+1), "mesos.ca is too large to pass to executors")
	require.Empty(t, s.process.executorTrust().AgentCA)
}

// This machine does not know the CA, and neither does an image.
func TestTLS_ExecutorsTrustTheSchedulerWithoutACAFile(t *testing.T) {
	t.Parallel()
	s := newTLSFixture(t)
	s.process.Config.API.TLS.CA = ""
	s.Issue(s.cert, s.key)
	c, err := s.process.apiTLS()
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Listener = tls.NewListener(server.Listener, c)
	server.Start()
	defer server.Close()
	url := "https://" + server.Listener.Addr().String()

	var trust leader.Trust
	client := leader.NewClient(&trust)
	_, err = client.Get(url)
	require.ErrorContains(t, err, "unknown authority")
	trust.Set(s.process.executorTrust())
	resp, err := client.Get(url)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
}
