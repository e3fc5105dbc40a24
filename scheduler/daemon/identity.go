package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/auth/identity"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// openIssuer sets up workload identity, if it is configured.
func (p *process) openIssuer(registry *prometheus.Registry) error {
	if c := p.Config.Identity; c.Issuer != "" {
		p.issuer = identity.New(identity.Options{
			URL: c.Issuer, APIURL: c.APIURL, Cluster: p.Config.Cluster,
			TTL: c.TTL.Std(), RotationDelay: c.RotationDelay.Std(), Keys: p.keys, Now: p.now,
		})
	}
	return registry.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "perigee_identity_needs_attention",
		Help: "1 if this scheduler cannot sign identity tokens, or if the issuer's URL serves the wrong keys.",
	}, func() float64 {
		if v := p.engine.View(); v.Loaded && p.issuer.Status(v).Problem != "" {
			return 1
		}
		return 0
	}))
}

// keyChecks is the delay between checks of the issuer's URL. It starts over when the keys change.
var keyChecks = retry.Backoff{Min: 250 * time.Millisecond, Max: time.Minute}

// maintainSigningKeys creates the first key and completes rotations whenever this scheduler leads, until ctx ends.
func (p *process) maintainSigningKeys(ctx context.Context) error {
	for checks := 1; ctx.Err() == nil; checks++ {
		v, err := p.engine.Await(ctx, func(v *engine.View) bool { return v.Leads })
		if err == nil {
			client := p.issuerClient() // with the current CA
			err = p.advanceSigningKeys(ctx, v, client)
			client.CloseIdleConnections()
		}
		if err != nil && ctx.Err() == nil {
			p.Log.Warn("cannot update the signing keys; retrying", "part", "identity", "error", err)
		}
		wait, cancel := context.WithTimeout(ctx, keyChecks.Delay(checks))
		_, err = p.engine.Await(wait, func(next *engine.View) bool { return next.SigningKeys() != v.SigningKeys() })
		cancel()
		if err == nil {
			checks = 0
		}
	}
	return nil
}

// advanceSigningKeys makes the next change that is due. A pending key signs only after the issuer's URL has served it
// for the rotation delay, so a forgotten upload postpones a rotation and breaks nothing.
func (p *process) advanceSigningKeys(ctx context.Context, v *engine.View, client *http.Client) error {
	do := func(auditedAs string, op core.Op) error {
		r := core.Request{Actor: "scheduler", Op: op}
		r.By.Operation = auditedAs
		_, _, err := p.engine.Do(ctx, r)
		return err
	}
	keys := v.SigningKeys()
	if keys == nil {
		k, err := p.issuer.NewKey()
		if err != nil {
			return err
		}
		return do("create-signing-key",
			core.CreateSigningKey{ID: k.ID, Public: k.Public, Private: k.Private, OnlyIfFirst: true})
	}
	isDue := func(at *time.Time) bool { return at != nil && !p.now().Before(*at) }
	for _, k := range keys.Keys {
		if isDue(p.issuer.Describe(k).ExpiresAt) {
			return do("remove-signing-key", core.RemoveSigningKey{ID: k.Id})
		}
	}
	switch published, k := p.issuer.FetchPublication(ctx, v, client), keys.Pending(); {
	case k == nil || published.Err != nil: // the issuer's status has the error
	case published.Has(k.Id) != (k.PublishedAt != 0):
		return do("", core.NoteSigningKey{ID: k.Id, Published: published.Has(k.Id)})
	case isDue(p.issuer.Describe(k).ActivatesAt) && p.issuer.CheckPending(v) == nil:
		return do("activate-signing-key", core.ActivateSigningKey{ID: k.Id})
	}
	return nil
}

// issuerClient returns a client for the issuer's URL, which may lead to a public site or to the schedulers.
func (p *process) issuerClient() *http.Client {
	t := http.DefaultTransport.(*http.Transport).Clone()
	if trust := p.executorTrust(); trust.CA != "" || trust.ExtraCA != "" {
		roots, err := x509.SystemCertPool()
		if err != nil {
			roots = x509.NewCertPool()
		}
		roots.AppendCertsFromPEM([]byte(trust.CA + trust.ExtraCA))
		t.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return &http.Client{Transport: t}
}
