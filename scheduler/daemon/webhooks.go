package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/events/eventlog"
	"github.com/perigee-sched/perigee/scheduler/events/webhook"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/history"
)

// openWebhooks creates the runner that delivers events to subscribers.
func (p *process) openWebhooks(registry *prometheus.Registry) error {
	c := p.Config.Webhooks
	networks, err := c.Networks()
	if err != nil {
		return fmt.Errorf("webhooks.allowed_networks: %w", err)
	}
	attempts := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "perigee_webhook_attempt_seconds",
		Help:    "Duration of delivery attempts, by outcome: delivered, refused, or unanswered.",
		Buckets: []float64{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 15},
	}, []string{"outcome"})
	for _, outcome := range []string{"delivered", "refused", "unanswered"} {
		attempts.WithLabelValues(outcome) // exists from the start, for alerts
	}
	delivered := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "perigee_webhook_delivery_seconds",
		Help: "Time from an event to its delivery, including queueing and retries.",
		Buckets: []float64{
			.005, .01, .025, .05, .1, .25, .5, 1, 2, 5, 15, 60, 600, 3600, 6 * 3600, 24 * 3600, 72 * 3600,
		},
	})
	mail, err := MailServer(p.Config.Notify.SMTP)
	if err != nil {
		return err
	}
	p.webhooks = webhook.New(webhook.Options{
		Engine: p.engine, Backlog: p.backlog(), Cluster: p.Config.Cluster, RetryFor: c.RetryFor.Std(),
		Proxy: c.ProxyURL(), UserAgent: "perigee/" + build.Version, Site: p.siteURL(), Mail: mail,
		Targets: webhook.Targets{RejectPrivate: c.RejectPrivate(), Allowed: networks},
		OnAttempt: func(outcome string, took time.Duration) {
			attempts.WithLabelValues(outcome).Observe(took.Seconds())
		},
		OnDelivered: func(after time.Duration) { delivered.Observe(after.Seconds()) },
		Log:         p.Log.With("part", "webhooks"),
		Now:         p.Now,
	})
	for _, m := range append(webhookGauges(&p.webhooks.Stats), attempts, delivered, &webhookCollector{p.engine}) {
		if err := registry.Register(m); err != nil {
			return fmt.Errorf("register metrics: %w", err)
		}
	}
	return nil
}

// backlog returns the source of events that the engine no longer keeps, or nil if there is no history.
func (p *process) backlog() eventlog.Backlog {
	if p.history == nil {
		return nil
	}
	return backlog{p.history}
}

// backlog adapts a history for webhooks. The two report missing events with different errors.
type backlog struct{ history *history.History }

// Events implements eventlog.Backlog.
func (b backlog) Events(ctx context.Context, after engine.EventID, limit int) ([]engine.Published, error) {
	events, err := b.history.Events(ctx, after, limit)
	if gap, ok := errors.AsType[*history.GapError](err); ok {
		return nil, &engine.GoneError{Oldest: gap.Next.String()}
	}
	return events, err
}

// webhookGauges exports the leader's deliveries; on other schedulers, all values are 0.
func webhookGauges(s *webhook.Stats) []prometheus.Collector {
	return []prometheus.Collector{
		gauge("perigee_webhook_waiting_events", "Events that are queued for webhooks and not delivered yet.",
			func() float64 { return float64(s.Waiting.Load()) }),
		gauge("perigee_webhook_waiting_bytes", "Approximate memory of the events that are queued for webhooks.",
			func() float64 { return float64(s.Bytes.Load()) }),
		gauge("perigee_webhook_deliveries", "Deliveries that are under way.", func() float64 {
			return float64(s.InFlight.Load())
		}),
		gauge("perigee_webhooks_failing", "Webhooks whose last delivery failed.", func() float64 {
			return float64(s.Failing.Load())
		}),
		gauge("perigee_webhooks_behind",
			"Webhooks that catch up from the event log or history because their queue overflowed.", func() float64 {
				return float64(s.Behind.Load())
			}),
	}
}

var (
	webhooksDesc = prometheus.NewDesc("perigee_webhooks", "Webhooks, by whether they are enabled or disabled.",
		[]string{"state"}, nil)
	deadDesc = prometheus.NewDesc("perigee_webhook_dead_letters",
		"Events that could not be delivered, and are kept.", nil, nil)
	droppedDesc = prometheus.NewDesc("perigee_webhook_dead_letters_dropped",
		"Dead letters of existing webhooks that were dropped because there were too many.", nil, nil)
)

// webhookCollector counts webhooks and dead letters in the journal.
type webhookCollector struct{ engine *engine.Engine }

func (c *webhookCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{webhooksDesc, deadDesc, droppedDesc} {
		out <- d
	}
}

func (c *webhookCollector) Collect(out chan<- prometheus.Metric) {
	v := c.engine.View()
	n := map[string]int{"enabled": 0, "disabled": 0}
	var dead int
	var dropped uint64
	v.Webhooks("", func(w *record.Webhook) bool {
		state := "enabled"
		if w.Disabled {
			state = "disabled"
		}
		n[state]++
		dropped += w.DeadLettersDropped
		v.DeadLetters(w.Id, "", func(*record.DeadLetter) bool { dead++; return true })
		return true
	})
	for state, n := range n {
		out <- prometheus.MustNewConstMetric(webhooksDesc, prometheus.GaugeValue, float64(n), state)
	}
	out <- prometheus.MustNewConstMetric(deadDesc, prometheus.GaugeValue, float64(dead))
	out <- prometheus.MustNewConstMetric(droppedDesc, prometheus.GaugeValue, float64(dropped))
}
