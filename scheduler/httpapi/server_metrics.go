package httpapi

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics of the API itself. Latencies exclude streams, which last as long as their clients want.
type metrics struct {
	requests   *prometheus.CounterVec
	seconds    *prometheus.HistogramVec
	streams    *prometheus.GaugeVec
	rejections *prometheus.CounterVec
	limited    *prometheus.CounterVec

	identityRequests *prometheus.CounterVec
}

func newMetrics(registry *prometheus.Registry) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "perigee_http_requests_total", Help: "Requests served by the API."},
			[]string{"method", "route", "status"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "perigee_http_request_seconds", Help: "Latency of API requests, excluding streams.",
			Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 10},
		}, []string{"method", "route"}),
		streams: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "perigee_http_streams", Help: "Streams that are open, by kind."}, []string{"kind"}),
		limited: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "perigee_http_limited_total", Help: "Requests rejected with 429, by limit: requests (per caller), " +
				"strangers (anonymous requests per address), failures (invalid tokens)."},
			[]string{"limit"}),
	}
	m.rejections = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "perigee_http_refused_total",
		Help: "Requests rejected by access control (401, 403) or a rate limit (429)."}, []string{"status"})
	for _, l := range []string{"requests", "strangers", "failures"} {
		m.limited.WithLabelValues(l)
	}
	m.identityRequests = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "perigee_identity_requests_total",
		Help: "Executors' requests for identity tokens, by result: issued, rejected, unavailable."}, []string{"result"})
	for _, result := range []string{"issued", "rejected", "unavailable"} {
		m.identityRequests.WithLabelValues(result)
	}
	for _, c := range []prometheus.Collector{
		m.requests, m.seconds, m.streams, m.rejections, m.limited, m.identityRequests,
	} {
		if err := registry.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *metrics) observe(method string, w *responseWriter, elapsed time.Duration) {
	switch method {
	case "GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS":
	default:
		method = "other" // clients can send arbitrary methods
	}
	m.requests.WithLabelValues(method, w.route, strconv.Itoa(w.status)).Inc()
	if !w.stream {
		m.seconds.WithLabelValues(method, w.route).Observe(elapsed.Seconds())
	}
}

// countRejection counts a request rejected for lack of authentication or permission, or because of a rate limit.
func (m *metrics) countRejection(status int) {
	m.rejections.WithLabelValues(strconv.Itoa(status)).Inc()
}

// trackStream counts an open stream until done is called.
func (m *metrics) trackStream(w *responseWriter, kind string) (done func()) {
	w.stream = true
	g := m.streams.WithLabelValues(kind)
	g.Inc()
	return g.Dec
}
