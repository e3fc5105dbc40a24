package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// checkPublicURL calls the API the way other machines do.
func (d *doctor) checkPublicURL(ctx context.Context) []Finding {
	if d.url == "" {
		return nil // no API to call
	}
	client, err := d.peerClient()
	if err != nil {
		return []Finding{failed("correct api.tls.ca; the scheduler's user must be able to read it", "%v", err)}
	}
	defer client.CloseIdleConnections()
	findings := []Finding{d.checkReachable(ctx, client, "api.public_url", d.publicURL)}
	if source := d.executorHost(); source != "" && source != d.publicURL {
		setting := "executor.url"
		if source == d.Config.API.SiteURL("") {
			setting = "api.cluster_url"
		}
		findings = append(findings, d.checkReachable(ctx, client, setting, source))
	}
	if d.schedulerRunning && findings[0].Status == OK {
		if f := d.checkReady(ctx, client); f.Status != OK {
			findings = append(findings, f)
		}
	}
	return findings
}

// executorHost returns the URL from which agents download the executor, without the path, or "" if it is
// not a scheduler's.
func (d *doctor) executorHost() string {
	if !d.Config.Executor.IsSelfHosted() {
		return ""
	}
	u, err := url.Parse(d.Config.Executor.Source(d.publicURL))
	if err != nil {
		return ""
	}
	u.RawPath = strings.TrimSuffix(u.RawPath, api.ExecutorPath)
	u.RawQuery, u.Path = "", strings.TrimSuffix(u.Path, api.ExecutorPath)
	return u.String()
}

func (d *doctor) checkReachable(ctx context.Context, client *http.Client, setting, address string) Finding {
	err := ping(ctx, client, address+healthPath)
	if err == nil {
		return passed("%s is reachable", address)
	}
	if d.awaitsScheduler(err.Error()) {
		return warning(balancerAdvice, "%s responds with 503, as a load balancer does without a scheduler", address)
	}
	return failed(reachAdvice(err, setting), "%s, from this machine: %s", address, rootCause(err))
}

const balancerAdvice = "start a scheduler, and run doctor again"

// awaitsScheduler reports whether a request has failed as it must behind a load balancer before the first start.
func (d *doctor) awaitsScheduler(failure string) bool {
	return !d.schedulerRunning && unavailableStatus().MatchString(failure)
}

// unavailableStatus matches the errors of ping and of Mesos's fetcher for a 503.
var unavailableStatus = lazyregexp.New(`(with|code) 503\b`)

// checkReady checks whether the scheduler that runs here is ready.
func (d *doctor) checkReady(ctx context.Context, client *http.Client) Finding {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, d.url+"/readyz", nil)
	if err != nil {
		return failed("correct api.public_url", "%v", err)
	}
	if d.token != "" {
		request.Header.Set("Authorization", "Bearer "+d.token)
	}
	resp, err := client.Do(request)
	if err != nil {
		return failed("see its log", "the scheduler stopped responding: %s", rootCause(err))
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return passed("ready")
	}
	var problem api.Problem
	_ = json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&problem) // without a body, the status is enough
	return failed("see the scheduler's log", "%s", cmp.Or(problem.Detail, "this scheduler is not ready: "+resp.Status))
}

// peerClient returns a client that trusts the same CAs as schedulers do.
func (d *doctor) peerClient() (*http.Client, error) {
	trusted := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca := d.Config.API.TLS.CA; ca != "" {
		pool, err := daemon.PeerAuthorities(ca)
		if err != nil {
			return nil, err
		}
		trusted.RootCAs = pool
	}
	return newDirectClient(trusted), nil
}

// newDirectClient returns a client that uses no proxy, like schedulers and agents among themselves.
func newDirectClient(tlsConfig *tls.Config) *http.Client {
	return &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: tlsConfig},
		CheckRedirect: redirect.WithoutCredentials}
}

// ping returns nil if a scheduler, or the doctor's stub, responds at a URL.
func ping(ctx context.Context, client *http.Client, address string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(request)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 4<<10))
	switch {
	case err != nil:
		return err
	case resp.StatusCode == http.StatusOK && strings.TrimSpace(string(text)) == aliveBody:
		return nil
	case strings.Contains(string(text), "HTTP request to an HTTPS server"):
		return errWantsTLS
	}
	return fmt.Errorf("something other than a scheduler responds, with %s", resp.Status)
}

var errWantsTLS = errors.New("it speaks https, not http")

// reachAdvice returns advice for a URL that cannot be reached.
func reachAdvice(err error, setting string) string {
	var (
		name      *net.DNSError
		host      x509.HostnameError
		authority x509.UnknownAuthorityError
		invalid   x509.CertificateInvalidError
	)
	switch {
	case errors.As(err, &name):
		return "correct " + setting + ", or add the name to DNS"
	case errors.Is(err, http.ErrSchemeMismatch):
		return "write " + setting + " with http://, or set api.tls.cert and api.tls.key"
	case errors.Is(err, errWantsTLS):
		return "write " + setting + " with https://"
	case errors.As(err, &host):
		return "issue the certificate for that host, or correct " + setting
	case errors.As(err, &authority):
		return "set api.tls.ca to your CA's certificate, and install it on agents and users' machines; " +
			"if a public CA signed it, add the intermediate certificates to api.tls.cert"
	case errors.As(err, &invalid):
		return "install a new certificate"
	case errors.Is(err, syscall.ECONNREFUSED), isTimeout(err):
		return "correct the host and port of " + setting + ", or let them through the firewall"
	}
	return "correct " + setting + "; if it is a proxy's, have that pass on requests to api.listen"
}

func isTimeout(err error) bool {
	var network net.Error
	return errors.As(err, &network) && network.Timeout()
}

// rootCause returns the cause of an error without the method, URL and address, which the message has already.
func rootCause(err error) string {
	var (
		u     *url.Error
		errno syscall.Errno
	)
	switch {
	case isTimeout(err):
		return "timed out"
	case errors.As(err, &errno):
		return errno.Error()
	case errors.As(err, &u):
		return u.Err.Error()
	}
	return err.Error()
}
