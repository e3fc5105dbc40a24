package cli_test

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/internal/testsupport/tlstest"
)

// TestTLS_ErrorMessages checks the messages for users who use the wrong scheme or do not trust the
// scheduler's certificate.
func TestTLS_ErrorMessages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	authority := tlstest.NewAuthority(t, dir)
	other := tlstest.NewAuthority(t, t.TempDir())
	respond := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"items":[]}`))
	})
	serve := func(expires time.Time) *httptest.Server {
		cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
		authority.IssueUntil(cert, key, expires)
		pair, err := tls.LoadX509KeyPair(cert, key)
		require.NoError(t, err)
		s := httptest.NewUnstartedServer(respond)
		s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		s.Config.ErrorLog = nil
		s.StartTLS()
		t.Cleanup(s.Close)
		return s
	}
	secure, expired := serve(time.Now().Add(time.Hour)), serve(time.Now().Add(-time.Hour))
	plain := httptest.NewServer(respond)
	t.Cleanup(plain.Close)
	bad := filepath.Join(dir, "bad.pem")
	require.NoError(t, os.WriteFile(bad, []byte("nothing"), 0o600))
	host := strings.TrimPrefix(secure.URL, "https://")

	run := func(environ []string, args ...string) (string, int) {
		var out bytes.Buffer
		code := cli.Run(t.Context(), append(args, "job", "list"),
			cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out, Environ: environ})
		return out.String(), code
	}
	message, code := run(nil, "--api", secure.URL, "--ca", authority.File)
	require.Zero(t, code, message)
	message, code = run([]string{"PERIGEE_API=" + secure.URL, "PERIGEE_CA=" + authority.File})
	require.Zero(t, code, message)

	marked := filepath.Join(dir, "marked.pem") // with a byte order mark, as Notepad saves it
	pem, err := os.ReadFile(authority.File)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(marked, append([]byte("\ufeff"), pem...), 0o600))
	message, code = run(nil, "--api", secure.URL, "--ca", marked)
	require.Zero(t, code, message)

	const own = "If your own CA has signed it, pass the file with the CA's certificate as --ca or PERIGEE_CA.\n"
	for _, c := range []struct {
		args     []string
		code     int
		wantText string
	}{
		{[]string{"--api", secure.URL}, 6, "error: the certificate of the scheduler at " + secure.URL +
			" is not trusted: x509: certificate signed by unknown authority\n" + own},
		{[]string{"--api", secure.URL, "--ca", other.File}, 6,
			"is not trusted: x509: certificate signed by unknown authority"},
		{[]string{"--api", expired.URL, "--ca", authority.File}, 6, "the scheduler needs a new certificate"},
		{[]string{"--api", strings.Replace(secure.URL, "127.0.0.1", "localhost", 1), "--ca", authority.File}, 6,
			"Use an address that the certificate covers"},
		{[]string{"--api", "http://" + host}, 6,
			"error: cannot connect to http://" + host + ": this is an https server: use https://" + host + "\n"},
		{[]string{"--api", host}, 6, "this is an https server: use https://" + host + "\n"},
		{[]string{"--api", strings.Replace(plain.URL, "http://", "https://", 1)}, 6,
			"this is an http server: use " + plain.URL + "\n"},
		{[]string{"--api", secure.URL, "--ca", filepath.Join(dir, "none")}, 3,
			"read the CA certificates of --ca or PERIGEE_CA: open"},
		{[]string{"--api", secure.URL, "--ca", bad}, 3,
			bad + ", from --ca or PERIGEE_CA, contains no certificate in PEM format\n"},
	} {
		message, code := run(nil, c.args...)
		require.Equal(t, c.code, code, message)
		require.Contains(t, message, c.wantText)
	}
	// Commands that follow something must end too.
	for _, address := range []string{secure.URL, "http://" + host} {
		var out bytes.Buffer
		require.Equal(t, 6, cli.Run(t.Context(), []string{"--api", address, "event", "list", "-f"},
			cli.Streams{In: strings.NewReader(""), Out: &out, Err: &out}), out.String())
	}
}
