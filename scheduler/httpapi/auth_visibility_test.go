package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// withJobName returns a spec that names its job.
func withJobName(job, spec string) string { return strings.Replace(spec, "{", `{"job": "`+job+`",`, 1) }

// Hidden jobs stay hidden everywhere: in live and past events, in metrics, and in messages about the caller's own jobs.
func TestVisible_NothingOfOtherTeams(t *testing.T) { bubble.Run(t, testVisible_NothingOfOtherTeams) }
func testVisible_NothingOfOtherTeams(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam), withHistory)
	admin, alpha, beta := w.token("admin", "*"), w.token("operator", "alpha"), w.token("operator", "beta")
	create := func(path, body, header string) {
		t.Helper()
		a := w.do("POST", path, body, header)
		require.Equal(t, http.StatusCreated, a.status, a.body)
	}
	create("/v1/deploy-groups",
		`{"message": "fix-CVE", "specs": [`+withJobName("beta/prod/pay",
			strings.Replace(service, `"./serve"`, `"./broken","update":{"retries":0}`, 1))+`]}`, admin)
	create("/v1/deploy-groups", `{"message": "release", "specs": [`+withJobName("alpha/prod/site", service)+`]}`, admin)
	create("/v1/webhooks", `{"team": "beta", "url": "http://127.0.0.1:1/", "description": "hush"}`, beta)
	create("/v1/webhooks", `{"team": "alpha", "job": "alpha/prod/*", "url": "http://127.0.0.1:1/"}`, alpha)
	events := func(query, header string) string {
		t.Helper()
		w.awaitHistory()
		a := w.do("GET", "/v1/history/events?limit=1000&type="+query, "", header)
		require.Equal(t, http.StatusOK, a.status, a.body)
		return a.body
	}
	require.Contains(t, events("deploy_group.*", admin), "deploy 1 of beta/prod/pay", "the group has failed")
	for _, hidden := range []string{"beta", "fix-CVE", "exited with status"} {
		require.NotContains(t, events("*", alpha), hidden)
	}
	require.Contains(t, events("deploy_group.*", beta), "fix-CVE")
	require.Contains(t, events("deploy_group.*", alpha), "release")
	require.Equal(t, 1, strings.Count(events("webhook.*", alpha), "webhook.created"))
	require.Equal(t, 2, strings.Count(events("webhook.*", admin), "webhook.created"))
	require.NotContains(t, events("webhook.*", w.token("viewer", "alpha")), "webhook.created", "it names a token")
	require.NotContains(t, events("webhook.*", w.token("operator", "alpha", "devel")), "webhook.created")

	running := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "running"}, []string{"team", "stage", "job"})
	require.NoError(t, w.options.Metrics.Register(running))
	for _, labels := range [][]string{
		{"alpha", "prod", "alpha/prod/site"}, {"beta", "prod", "beta/prod/pay"}, {"beta", "prod", ""},
		{"alpha", "prod", ""}, {"", "", ""},
	} {
		running.WithLabelValues(labels...).Set(1)
	}
	for header, n := range map[string]int{alpha: 2, admin: 5, w.token("viewer", "alpha", "devel"): 0} {
		require.Equal(t, n, strings.Count(w.do("GET", "/metrics", "", header).body, "\nrunning{"),
			"sums of hidden jobs are hidden, too")
	}
	require.Contains(t, w.do("GET", "/metrics", "", alpha).body, "perigee_http_requests_total")
}

// Earlier releases stored the name of a preempting task, whoever could read the message. A reason stands in for that.
func TestVisible_PreemptorInOldHistory(t *testing.T) {
	bubble.Run(t, testVisible_PreemptorInOldHistory)
}
func testVisible_PreemptorInOldHistory(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam), withHistory)
	admin, alpha := w.token("admin", "*"), w.token("viewer", "alpha")
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/alpha/prod/site", service, admin).status)
	paused := w.do("POST", "/v1/jobs/alpha/prod/site/pause?reason=makes+room+for+beta/prod/pay/0", "", admin)
	require.Equal(t, http.StatusOK, paused.status, paused.body)
	w.awaitHistory()
	const events = "/v1/history/events?type=job.paused"
	require.Contains(t, w.do("GET", events, "", admin).body, "makes room for beta/prod/pay/0")
	seen := w.do("GET", events, "", alpha).body
	require.Contains(t, seen, "makes room for another job")
	require.NotContains(t, seen, "beta")
}

// A token for one stage learns that the team's quota is reached, but not from which other jobs, nor what
// they use.
func TestVisible_QuotaOfAStage(t *testing.T) { bubble.Run(t, testVisible_QuotaOfAStage) }
func testVisible_QuotaOfAStage(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin, devel := w.token("admin", "*"), w.token("deployer", "alpha", "devel")
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/alpha/staging/secret", service, admin).status)
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/alpha/devel/mine", service, admin).status)
	require.Equal(t, http.StatusOK, w.do("PUT", "/v1/quotas/alpha", `{"other":{"cpus":0.5}}`, admin).status)
	require.InDelta(t, 0.4, read[api.Quota](w, "/v1/quotas/alpha", admin).OtherUsed.CPUs, 0.001)
	require.InDelta(t, 0.2, read[api.Quota](w, "/v1/quotas/alpha", devel).OtherUsed.CPUs, 0.001)
	w.do("GET", "/v1/quotas/beta", "", devel).problem(http.StatusNotFound)
	reported := w.do("PUT", "/v1/jobs/alpha/devel/more", service, devel).problem(http.StatusConflict).Detail
	require.Contains(t, reported, "the quota of team alpha outside production would be exceeded")
	require.NotContains(t, reported, "secret")
	require.Contains(t, w.do("PUT", "/v1/jobs/alpha/devel/more", service, admin).problem(http.StatusConflict).Detail,
		"alpha/staging/secret (0.2 CPUs")
}

// A load balancer service that belongs to another team is rejected without naming the job, and a plan predicts that.
func TestVisible_BalancerOfAnotherTeam(t *testing.T) {
	bubble.Run(t, testVisible_BalancerOfAnotherTeam)
}
func testVisible_BalancerOfAnotherTeam(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	spec := strings.Replace(service, "{", `{"balancer": {"groups": ["main"], "service": "shop", "path": "/"},`, 1)
	admin, alpha := w.token("admin", "*"), w.token("deployer", "alpha")
	a := w.do("PUT", "/v1/jobs/beta/prod/secret", spec, admin)
	require.Equal(t, http.StatusCreated, a.status, a.body)
	for header, owner := range map[string]string{alpha: "another job", admin: "beta/prod/secret"} {
		p := w.do("PUT", "/v1/jobs/alpha/prod/shop", spec, header).problem(http.StatusUnprocessableEntity)
		require.Contains(t, p.Detail, `cannot use the service "shop", which belongs to `+owner+":")
		require.Contains(t, p.Errors[0].Message, owner)
		w.eventually("the plan has observed it", func() bool {
			return strings.Contains(w.do("POST", "/v1/jobs/alpha/prod/shop/plan", spec, header).body,
				`which belongs to `+owner+":")
		})
	}
	require.NotContains(t, w.do("POST", "/v1/jobs/beta/prod/secret/plan", spec, admin).body, "belongs to")
}

// access.reads widens who reads jobs and deploy groups, but not webhooks, whose events name tokens.
func TestVisible_WebhooksWithOpenReads(t *testing.T) {
	bubble.Run(t, testVisible_WebhooksWithOpenReads)
}
func testVisible_WebhooksWithOpenReads(t *testing.T) {
	for _, reads := range []string{httpapi.ReadsOpen, httpapi.ReadsAuthenticated} {
		w := begin(t, withAccess(reads), withHistory)
		operator, other := w.token("operator", "alpha"), w.token("viewer", "beta")
		require.Equal(t, http.StatusCreated,
			w.do("POST", "/v1/webhooks", `{"team": "alpha", "url": "http://127.0.0.1:1/"}`, operator).status)
		require.Equal(t, http.StatusCreated,
			w.do("POST", "/v1/deploy-groups",
				`{"message": "release", "specs": [`+withJobName("alpha/prod/site", service)+`]}`,
				w.token("deployer", "alpha")).status)
		w.awaitHistory()
		seen := w.do("GET", "/v1/history/events?limit=1000", "", other).body
		require.Contains(t, seen, "deploy_group.started")
		require.NotContains(t, seen, "webhook.created")
		require.Contains(t, w.do("GET", "/v1/history/events?limit=1000", "", operator).body, "webhook.created")
	}
}

// Viewers see which variables a job has, but not the passwords in them.
func TestVisible_SecretsInSpecs(t *testing.T) { bubble.Run(t, testVisible_SecretsInSpecs) }
func testVisible_SecretsInSpecs(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	viewer, deployer := w.token("viewer", "alpha"), w.token("deployer", "alpha")
	job := "/v1/jobs/alpha/prod/pay"
	a := w.do("PUT", job, strings.Replace(service, "{", `{"env": {"DB_PASSWORD": "5ecre7", "VERSION": "1"},`, 1),
		deployer)
	require.Equal(t, http.StatusCreated, a.status, a.body)
	for _, path := range []string{job, job + "/deploys/1"} {
		shown, whole := w.do("GET", path, "", viewer), w.do("GET", path, "", deployer)
		require.Equal(t, http.StatusOK, shown.status, shown.body)
		require.Contains(t, shown.body, `"env":{"DB_PASSWORD":"***","VERSION":"1"}`, path)
		require.Contains(t, whole.body, `"env":{"DB_PASSWORD":"5ecre7","VERSION":"1"}`, path)
	}
}
