package daemon

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/scheduler/autoscale"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func (p *process) openAutoscaler(registry *prometheus.Registry) error {
	c := p.Config.Autoscale
	transport := http.DefaultTransport.(*http.Transport).Clone()
	// Queries come in bursts, and their responses are tiny.
	transport.MaxIdleConns, transport.MaxIdleConnsPerHost, transport.DisableCompression = 1000, 1000, true
	if c.Prometheus.CA != "" {
		pool, err := readCertPool("autoscale.prometheus.ca", c.Prometheus.CA)
		if err != nil {
			return err
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool}
	}
	p.autoscaler = autoscale.New(autoscale.Options{
		Engine: p.engine, Interval: c.Interval.Std(), Policy: PolicyOf(p.Config), Usage: p.usage,
		Prometheus: &autoscale.Prometheus{
			URL: c.Prometheus.URL, Tenant: c.Prometheus.Tenant, TokenFile: c.Prometheus.TokenFile, Transport: transport,
		},
		Log: p.Log.With("part", "autoscale"),
	})
	err := errors.Join(
		registry.Register(counter("perigee_autoscale_evaluations_total", "Evaluations of autoscaled services.",
			p.autoscaler.Evaluations.Load)),
		registry.Register(counter("perigee_autoscale_incomplete_evaluations_total",
			"Evaluations of autoscaled services with missing, stale or invalid data.", p.autoscaler.Incomplete.Load)),
		registry.Register(gauge("perigee_autoscale_limited_services",
			"Autoscaled services that their maximum, a quota or the cluster keeps below their demand.",
			p.countLimitedServices)))
	if err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	return nil
}

// countLimitedServices returns 0 on a standby, so that sums over schedulers are correct.
func (p *process) countLimitedServices() (n float64) {
	if p.leads() {
		p.engine.View().Jobs("", func(r *record.Job) bool {
			n += boolToFloat(r.Autoscaling.GetLimit() != "")
			return true
		})
	}
	return n
}
