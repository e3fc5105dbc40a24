// Package libprocess connects to Mesos masters and agents over TLS. They use the library libprocess, whose TLS differs
// from Go's defaults: see TLS. The package also explains why they reject a call: see ParseRejection.
package libprocess

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
)

// TLS has the settings for connections to masters and agents.
//
// Unless LIBPROCESS_SSL_CIPHERS is set, they support only ciphers that Go disables by default. They also
// address each other by IP, while their certificates may contain host names. So TLS accepts a
// certificate for any of the server's names.
type TLS struct {
	authorities string
	roots       *x509.CertPool
	additional  atomic.Pointer[TLS] // set by AlsoTrust
}

// ErrNoCertificate means that a text contains no certificate.
var ErrNoCertificate = errors.New("it has no certificate in PEM format")

// New returns a TLS that trusts the given CAs in PEM format, or the system's if authorities is empty.
func New(authorities string) (*TLS, error) {
	t := &TLS{authorities: authorities}
	if authorities == "" {
		return t, nil
	}
	t.roots = x509.NewCertPool()
	if !t.roots.AppendCertsFromPEM([]byte(authorities)) {
		return nil, ErrNoCertificate
	}
	return t, nil
}

// Authorities returns the argument of New.
func (t *TLS) Authorities() string { return t.authorities }

// AlsoTrust makes later connections accept more CAs than those of New, in place of those of an earlier call. The
// argument is like that of New.
func (t *TLS) AlsoTrust(authorities string) error {
	additional, err := New(authorities)
	if err == nil {
		t.additional.Store(additional)
	}
	return err
}

// Dialer opens a connection, like the method DialContext of net.Dialer.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer returns a Dialer that adds TLS to the connections of dial. The server's certificate must be
// valid for the host of the address or for the result of name, unless that is "".
func (t *TLS) Dialer(dial Dialer, name func(ctx context.Context, address string) string) Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		names := []string{host}
		if other := name(ctx, address); other != "" && other != host {
			names = append(names, other)
		}
		secure := tls.Client(conn, t.config(names))
		if err := secure.HandshakeContext(ctx); err != nil {
			conn.Close()
			return nil, err
		}
		return secure, nil
	}
}

func (t *TLS) config(names []string) *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS12,
		CipherSuites: ciphers,
		ServerName:   names[len(names)-1], // prefer a host name, since IP addresses are not sent
		// Replace Go's verification, which supports only one name.
		InsecureSkipVerify: true,
		VerifyConnection:   func(s tls.ConnectionState) error { return t.verify(s.PeerCertificates, names) },
	}
}

// ciphers are Go's defaults, followed by the defaults of libprocess.
var ciphers = append(secureCiphers(),
	tls.TLS_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_RSA_WITH_AES_256_CBC_SHA, tls.TLS_RSA_WITH_AES_128_CBC_SHA)

func secureCiphers() []uint16 {
	var ids []uint16
	for _, c := range tls.CipherSuites() {
		ids = append(ids, c.ID)
	}
	return ids
}

// verify checks that a certificate is signed by a trusted CA and valid for one of names.
func (t *TLS) verify(chain []*x509.Certificate, names []string) error {
	o := x509.VerifyOptions{Roots: t.roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(o)
	if additional := t.additional.Load(); err != nil && additional != nil {
		o.Roots = additional.roots
		_, err = chain[0].Verify(o)
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(names, func(name string) bool { return isValidFor(chain[0], name) }) {
		return nil
	}
	return fmt.Errorf("the certificate is for %s, and not for %s",
		strings.Join(namesOf(chain[0]), ", "), strings.Join(names, " or "))
}

// isValidFor reports whether the certificate is valid for name. Like libprocess, it falls back to the common
// name if there are no alternative names.
func isValidFor(c *x509.Certificate, name string) bool {
	if len(c.DNSNames)+len(c.IPAddresses) == 0 {
		return strings.EqualFold(c.Subject.CommonName, name)
	}
	return c.VerifyHostname(name) == nil
}

func namesOf(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		names = append(names, c.Subject.CommonName)
	}
	return names
}
