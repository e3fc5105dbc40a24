package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/config"
)

// apiCertificate is the content of api.tls.cert and api.tls.key.
type apiCertificate struct {
	*tls.Certificate
	anchor string // see trustAnchor
}

// authorities is the content of a file with CA certificates.
type authorities struct {
	pem  string
	pool *x509.CertPool
}

// apiTLS returns the TLS configuration of the API's listener, or nil if there is no certificate.
func (p *process) apiTLS() (*tls.Config, error) {
	c := p.Config.API.TLS
	if c.Cert == "" {
		return nil, nil
	}
	p.certificate = &reloader[*apiCertificate]{name: "the API's certificate", paths: []string{c.Cert, c.Key},
		load: func() (*apiCertificate, error) { return p.loadCertificate(c) }, now: p.now,
		log: p.Log.With("part", "tls")}
	if err := p.certificate.read(); err != nil {
		return nil, err
	}
	p.logCertificateProblems(p.certificate.get().Leaf)
	return &tls.Config{MinVersion: tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return p.certificate.get().Certificate, nil
		}}, nil
}

// loadCertificate is like LoadCertificate, but rejects an expired certificate that would replace a valid one.
func (p *process) loadCertificate(c config.TLS) (*apiCertificate, error) {
	pair, err := LoadCertificate(c)
	if err != nil {
		return nil, err
	}
	if now := p.now(); p.certificate.value != nil && pair.Leaf.NotAfter.Before(now) &&
		p.certificate.value.Leaf.NotAfter.After(now) {
		return nil, fmt.Errorf("api.tls.cert: the certificate in %s has expired on %s",
			c.Cert, pair.Leaf.NotAfter.Format(time.RFC3339))
	}
	return &apiCertificate{pair, trustAnchor(pair)}, nil
}

// LoadCertificate reads the API's certificate and key.
func LoadCertificate(c config.TLS) (*tls.Certificate, error) {
	cert, err := os.ReadFile(c.Cert)
	if err != nil {
		return nil, fmt.Errorf("api.tls.cert: %w", err)
	}
	key, err := os.ReadFile(c.Key)
	if err != nil {
		return nil, fmt.Errorf("api.tls.key: %w", err)
	}
	pair, err := tls.X509KeyPair(strict.ToUTF8OrRaw(cert), strict.ToUTF8OrRaw(key))
	if err != nil {
		return nil, fmt.Errorf("api.tls.cert %s, and api.tls.key %s: %w; they must be a certificate and its key "+
			"without a passphrase, in PEM format", c.Cert, c.Key, err)
	}
	return &pair, nil
}

// logCertificateProblems logs reasons why others will not trust the certificate. They would report the problem
// only in their own logs.
func (p *process) logCertificateProblems(cert *x509.Certificate) {
	log := p.Log.With("part", "tls")
	if now := p.now(); cert.NotAfter.Before(now) || cert.NotBefore.After(now) {
		log.Warn("the API's certificate has expired or is not valid yet", "from", cert.NotBefore, "to", cert.NotAfter)
	}
	if u, err := url.Parse(p.url); err == nil {
		if err := cert.VerifyHostname(u.Hostname()); err != nil {
			log.Warn("the API's certificate does not match the host of api.public_url; other schedulers will reject it",
				"url", p.url, "error", err)
		}
	}
}

// peerTLS returns the TLS configuration for connections to other schedulers, or nil if the system's
// authorities suffice.
func (p *process) peerTLS() (func() *tls.Config, error) {
	path := p.Config.API.TLS.CA
	if path == "" {
		return nil, nil
	}
	p.authorities = &reloader[authorities]{name: "api.tls.ca", paths: []string{path}, now: p.now,
		log:  p.Log.With("part", "tls"),
		load: func() (authorities, error) { return readAuthorities("api.tls.ca", path) }}
	if err := p.authorities.read(); err != nil {
		return nil, err
	}
	return func() *tls.Config {
		return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: p.authorities.get().pool}
	}, nil
}

// PeerAuthorities reads the certificates in api.tls.ca.
func PeerAuthorities(path string) (*x509.CertPool, error) { return readCertPool("api.tls.ca", path) }

// readCertPool reads the certificates in the file that a setting names.
func readCertPool(setting, path string) (*x509.CertPool, error) {
	a, err := readAuthorities(setting, path)
	return a.pool, err
}

func readAuthorities(setting, path string) (authorities, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return authorities{}, fmt.Errorf("%s: %w", setting, err)
	}
	// JSON would alter a comment in another encoding, and with it the signature of a message to an executor.
	a := authorities{pem: strings.ToValidUTF8(string(strict.ToUTF8OrRaw(text)), ""), pool: x509.NewCertPool()}
	if !a.pool.AppendCertsFromPEM([]byte(a.pem)) {
		return authorities{}, fmt.Errorf("%s: %s has no certificate in PEM format", setting, path)
	}
	return a, nil
}

func (p *process) now() time.Time {
	if p.Now != nil {
		return p.Now()
	}
	return time.Now()
}

// certificateMetrics exports the certificate's expiry time.
func (p *process) certificateMetrics(r *prometheus.Registry) error {
	if p.certificate == nil {
		return nil
	}
	return r.Register(gauge("perigee_api_certificate_expires_timestamp_seconds",
		"When the API's certificate expires, in Unix time.",
		func() float64 { return float64(p.certificate.get().Leaf.NotAfter.Unix()) }))
}
