package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/freshness"
)

// probeHandlers serves the health probes, metrics, OpenAPI document and index page.
type probeHandlers struct {
	*handlerDeps
	openAPI func() (openAPIDoc, error)
}

// serveLiveness reports that the process is running.
func (s probeHandlers) serveLiveness(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, map[string]bool{"alive": true})
}

// serveReadiness reports whether this scheduler is ready. A leader must be able to write and be subscribed to a Mesos
// master. A standby must keep up with the journal and know a leader to forward writes to.
func (s probeHandlers) serveReadiness(w http.ResponseWriter, r *http.Request) {
	v, leader := s.Scheduler.View(), s.Scheduler.Leader()
	showDetails := callerOf(r.Context()).seesSchedulers()
	respond := func(readiness api.Readiness) {
		if !showDetails {
			readiness.Leader, readiness.Master = "", ""
		}
		writeJSON(w, readiness)
	}
	notReady := func(format string, args ...any) {
		if !showDetails {
			format, args = "this scheduler is not ready; send a token to see why", nil
		}
		newProblem(http.StatusServiceUnavailable, format, args...).withKind("not-ready").retryAfter(1).write(w)
	}
	switch status := s.Scheduler.Status(); {
	case status.OlderJournal != nil:
		notReady("%s", noLeaderReason(status))
	case status.Stalled != "" && (v.Leads || !s.Scheduler.Standby()):
		notReady("this scheduler cannot write: %s", status.Stalled)
	case v.Leads && !s.Scheduler.Leads():
		notReady("this scheduler cannot renew its lease, and does not know the leader")
	case v.Leads && !v.Observed.Subscribed:
		notReady("this scheduler is not subscribed to a Mesos master")
	case v.Leads:
		respond(api.Readiness{Ready: true, Master: v.Observed.Master})
	case !s.Scheduler.Standby():
		last := "nobody leads yet"
		if l := v.Leader(); l != nil {
			last = "the last known leader is " + l.Address
		}
		notReady("this scheduler does not lead: %s", last)
	case !v.Loaded:
		notReady("this scheduler has not read its journal yet")
	case leader == "":
		notReady("this scheduler stands by, and %s", noLeaderReason(status))
	case s.Freshness().State == freshness.Behind:
		notReady("this scheduler is behind the leader")
	case s.Freshness().State == freshness.Leaderless:
		notReady("this scheduler stands by, and finds no leader")
	default:
		respond(api.Readiness{Ready: true, Role: api.RoleStandby, Leader: leader})
	}
}

// serveOpenAPI serves the OpenAPI document, with this scheduler's version if the caller may know it.
func (s probeHandlers) serveOpenAPI(w http.ResponseWriter, r *http.Request) {
	d, err := s.openAPI()
	if err != nil {
		problemOf(err).write(w)
		return
	}
	text := d.versioned
	if !callerOf(r.Context()).seesSchedulers() {
		text = d.unversioned
	}
	w.Header().Set("Content-Type", "application/openapi+json")
	w.Header().Set("Content-Length", strconv.Itoa(len(text)))
	w.Write(text)
}

// serveIndex serves the page for users who open the address in a browser.
func (s probeHandlers) serveIndex(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprint(w, `<!doctype html>
<title>Perigee</title>
<h1>Perigee</h1>
<p>This is the HTTP API of a Perigee scheduler: services, crons, batch jobs and workflows on Apache Mesos.</p>
<ul>
<li><a href="v1/jobs">/v1/jobs</a>, <a href="v1/tasks">/v1/tasks</a>, <a href="v1/agents">/v1/agents</a>, <a href="v1/pending">/v1/pending</a></li>
<li><a href="readyz">/readyz</a>, <a href="healthz">/healthz</a>, <a href="metrics">/metrics</a>, <a href="metrics/tasks">/metrics/tasks</a></li>
<li><a href="openapi.json">/openapi.json</a> describes every route, and so does the <a href="docs/reference/api.md">manual</a></li>
</ul>
`)
}

// serveMetrics serves all metrics to callers who see all jobs, and no series of hidden jobs to others.
func (s probeHandlers) serveMetrics(w http.ResponseWriter, r *http.Request) {
	gatherer, c := prometheus.Gatherer(s.Metrics), callerOf(r.Context())
	if !c.seesAll() {
		gatherer = prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
			all, err := s.Metrics.Gather()
			for _, family := range all {
				family.Metric = slices.DeleteFunc(family.Metric, func(m *dto.Metric) bool {
					return !c.seesSeries(m.Label)
				})
			}
			return slices.DeleteFunc(all, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 }), err
		})
	}
	promhttp.HandlerFor(gatherer, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}
