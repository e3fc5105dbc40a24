package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// executorTrust returns the certificates with which executors should verify schedulers and agents now.
func (p *process) executorTrust() api.Trust {
	// JSON would alter a comment in another encoding, and with it the signature.
	trust := api.Trust{AgentCA: strings.ToValidUTF8(mesos.ExecutorAuthorities(p.mesos.TLS), "")}
	switch {
	case p.authorities != nil:
		trust.CA = p.authorities.get().pem
	case p.certificate != nil:
		trust.ExtraCA = p.certificate.get().anchor
	}
	return trust
}

// trustAnchor returns the system root that verifies a certificate, as PEM. Without one, as for a root that was installed
// after this process had read them, it returns the end of the certificate's own chain.
func trustAnchor(cert *tls.Certificate) string {
	intermediates := x509.NewCertPool()
	for _, der := range cert.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(c)
		}
	}
	anchor := cert.Certificate[len(cert.Certificate)-1]
	if chains, err := cert.Leaf.Verify(x509.VerifyOptions{Intermediates: intermediates}); err == nil {
		chain := chains[0]
		anchor = chain[len(chain)-1].Raw
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: anchor}))
}

const (
	// A round of messages is bounded, because each passes through the master, and causes a status update.
	maxTrustMessages = 500
	maxTrustBytes    = 2 << 20
	// idleTrustScan is the time between two scans of all tasks, unless the first has sent a message.
	idleTrustScan = 10 * time.Second
)

// trustRetries repeats a message, which Mesos may drop.
var trustRetries = retry.Backoff{Min: 5 * time.Second, Max: time.Minute}

// trustSender sends one api.Trust to all executors that have another, until their status updates confirm it.
type trustSender struct {
	trust    api.Trust
	attempts map[string]trustAttempts // by task
	nextScan time.Time
}

type trustAttempts struct {
	count   int
	retryAt time.Time
}

// distributeTrust passes changes of the CA on to core and to running executors while this scheduler leads, until ctx
// ends.
func (p *process) distributeTrust(ctx context.Context) error {
	var sender trustSender
	for retry.Sleep(ctx, fileCheckInterval) == nil {
		v := p.engine.View()
		trust := p.executorTrust()
		if !v.Leads || trust != sender.trust {
			sender = trustSender{trust: trust}
		}
		if !v.Leads {
			continue
		}
		if v.Cluster().GetTrust().GetDigest() != trust.Digest() {
			if _, _, err := p.engine.Do(ctx, core.Request{Op: core.SetTrust{Trust: trust}}); err != nil {
				p.Log.Warn("cannot record the new CA; retrying", "part", "tls", "error", err)
			}
			continue
		}
		if calls := sender.dueMessages(v, time.Now()); len(calls) > 0 {
			p.driver.Load().Perform(calls)
		}
	}
	return nil
}

// dueMessages returns the next round of messages.
func (s *trustSender) dueMessages(v *engine.View, now time.Time) (calls []core.Call) {
	if !v.Observed.Subscribed || now.Before(s.nextScan) {
		return nil
	}
	digest := s.trust.Digest()
	unconfirmed := map[string]trustAttempts{}
	size := 0
	v.Tasks("", func(t *record.Task) bool {
		isListening := t.ServesExec && t.Started && !t.State.Terminal() && t.ExecutorRelease().Protocol.IsSupported()
		if !isListening || t.TrustDigest == digest {
			return true
		}
		attempts := s.attempts[t.Id]
		hasRoom := len(calls) < maxTrustMessages && size < maxTrustBytes
		if hasRoom && !now.Before(attempts.retryAt) {
			data := s.trust.Sign(core.ExecKey(v.Cluster(), t.Id))
			calls = append(calls, core.MessageExecutor{Agent: t.Agent, Executor: t.Executor(), Data: data})
			size += len(data)
			attempts.add(now)
		}
		unconfirmed[t.Id] = attempts
		return true
	})
	s.attempts = unconfirmed
	if len(calls) == 0 {
		s.nextScan = now.Add(idleTrustScan)
	}
	return calls
}

func (a *trustAttempts) add(now time.Time) {
	a.count++
	a.retryAt = now.Add(trustRetries.Delay(a.count))
}
