package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

const work = `"command":"./work",` + small

func waitingFor(job string) string {
	return `{"kind":"workflow","after":[{"job":"` + job + `","interval":"latest"}],"tasks":{"load":{` + work + `}}}`
}

// must sends a request that has to succeed.
func (w *world) must(method, path, body, header string) response {
	w.Helper()
	a := w.do(method, path, body, header)
	require.Less(w, a.status, 300, a.body)
	return a
}

func TestPlan_DoesNotRevealHiddenJobs(t *testing.T) {
	bubble.Run(t, testPlan_DoesNotRevealHiddenJobs)
}
func testPlan_DoesNotRevealHiddenJobs(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin, devel := w.token("admin", "*"), w.token("deployer", "alpha", "devel")
	w.must("PUT", "/v1/jobs/alpha/prod/site", service, admin)
	w.must("PUT", "/v1/jobs/alpha/prod/pay", batchWith(work), admin)
	w.must("PUT", "/v1/jobs/beta/prod/merger", batchWith(work), admin)
	for _, request := range [][2]string{
		{"POST", "/v1/jobs/alpha/devel/flow/plan"}, {"PUT", "/v1/jobs/alpha/devel/flow"},
	} {
		output := func(job string) string {
			return strings.ReplaceAll(w.do(request[0], request[1], waitingFor(job), devel).body, job, "JOB")
		}
		missing := output("beta/prod/nothing")
		require.Contains(t, missing, "there is no job JOB that alpha/devel/flow may wait for")
		for _, job := range []string{"beta/prod/merger", "alpha/prod/site", "alpha/prod/pay"} {
			require.Equal(t, missing, output(job))
		}
	}

	w.must("PUT", "/v1/jobs/alpha/devel/flow", waitingFor("alpha/prod/pay"), admin)
	w.must("PUT", "/v1/jobs/alpha/devel/flow", strings.Replace(waitingFor("alpha/prod/pay"), "./work", "./next", 1),
		devel)
	w.must("PUT", "/v1/jobs/alpha/prod/pay", batchWith(work+`,"dependents":["alpha/devel/*"]`), admin)
	w.must("PUT", "/v1/jobs/alpha/devel/other", waitingFor("alpha/prod/pay"), devel)
}

func TestPlan_NamesOnlyWorkflowsThatTheCallerSees(t *testing.T) {
	bubble.Run(t, testPlan_NamesOnlyWorkflowsThatTheCallerSees)
}
func testPlan_NamesOnlyWorkflowsThatTheCallerSees(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin, alpha := w.token("admin", "*"), w.token("deployer", "alpha")
	w.must("PUT", "/v1/jobs/alpha/prod/pay", batchWith(work+`,"dependents":["*/*/*"]`), admin)
	w.must("PUT", "/v1/jobs/beta/prod/merger", waitingFor("alpha/prod/pay"), admin)
	require.Contains(t, w.must("POST", "/v1/jobs/alpha/prod/pay/plan", batchWith(work), admin).body,
		"beta/prod/merger waits for this job")
	for _, a := range []response{
		w.must("POST", "/v1/jobs/alpha/prod/pay/plan", batchWith(work), alpha),
		w.must("PUT", "/v1/jobs/alpha/prod/pay", batchWith(work), alpha),
		w.must("DELETE", "/v1/jobs/alpha/prod/pay", "", alpha),
	} {
		require.Contains(t, a.body, "another job waits for this job")
		require.NotContains(t, a.body, "merger")
	}
}

// Text that a user writes must come back unchanged, or it would reveal which of the names in it exist.
func TestMessages_AreNoTestForWhetherAJobExists(t *testing.T) {
	bubble.Run(t, testMessages_AreNoTestForWhetherAJobExists)
}
func testMessages_AreNoTestForWhetherAJobExists(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam), withHistory)
	admin, alpha := w.token("admin", "*"), w.token("deployer", "alpha")
	w.must("PUT", "/v1/jobs/beta/prod/merger", batchWith(work), admin)
	w.must("PUT", "/v1/jobs/alpha/prod/pay", batchWith(work), alpha)
	w.must("POST", "/v1/jobs/alpha/prod/pay/pause?reason=beta/prod/merger+beta/prod/nothing", "", alpha)
	w.awaitHistory()
	require.Contains(t, w.must("GET", "/v1/history/events?type=job.paused", "", alpha).body,
		"beta/prod/merger beta/prod/nothing")
}

func TestPools_RespectStages(t *testing.T) { bubble.Run(t, testPools_RespectStages) }
func testPools_RespectStages(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	team, devel, prod := w.token("deployer", "alpha"), w.token("deployer", "alpha", "devel"),
		w.token("deployer", "alpha", "prod")
	const pool = "/v1/pools/alpha/db"
	flow := workflowWith(work + `,"pool":"db"`)
	w.must("PUT", pool, `{"slots":1}`, team)
	p := w.do("PUT", "/v1/jobs/alpha/devel/flow", flow, devel).problem(http.StatusUnprocessableEntity)
	require.Contains(t, p.Errors[0].Message, "the pool alpha/db belongs to all stages of alpha")
	w.must("PUT", "/v1/jobs/alpha/prod/flow", flow, team)
	// It has the pool already.
	w.must("PUT", "/v1/jobs/alpha/prod/flow", strings.Replace(flow, "./work", "./next", 1), prod)

	p = w.do("PUT", pool, `{"slots":1,"stages":["devel"]}`, team).problem(http.StatusConflict)
	require.Equal(t,
		"alpha/prod/flow uses the pool alpha/db: add the stage prod, or deploy it without the pool in its task load",
		p.Detail)
	w.do("PUT", pool, `{"slots":1,"stages":["Prod"]}`, team).problem(http.StatusUnprocessableEntity)
	w.must("PUT", pool, `{"slots":1,"stages":["prod"]}`, team)
	w.must("PUT", pool, `{"slots":2}`, team)
	require.Equal(t, &[]string{"prod"}, read[api.Page[api.Pool]](w, "/v1/pools", prod).Items[0].Stages,
		"a new size keeps the stages")
	require.Empty(t, read[api.Page[api.Pool]](w, "/v1/pools", devel).Items)
	output := func(pool string) string {
		return strings.ReplaceAll(w.do("PUT", "/v1/jobs/alpha/devel/flow", workflowWith(work+`,"pool":"`+pool+`"`),
			devel).body, pool, "POOL")
	}
	require.Equal(t, output("missing"), output("db"))
	w.must("PUT", "/v1/jobs/alpha/prod/second", flow, prod)
	p = w.do("PUT", "/v1/jobs/alpha/devel/flow", flow, team).problem(http.StatusUnprocessableEntity)
	require.Contains(t, p.Errors[0].Message, "the pool alpha/db is not for the stage devel")

	w.must("PUT", pool, `{"slots":2,"stages":[]}`, team)
	w.must("PUT", "/v1/jobs/alpha/devel/flow", flow, team)
}

func TestBalancer_ServiceOfAnotherStageTakesItsRole(t *testing.T) {
	bubble.Run(t, testBalancer_ServiceOfAnotherStageTakesItsRole)
}
func testBalancer_ServiceOfAnotherStageTakesItsRole(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	team, devel := w.token("deployer", "alpha"), w.token("deployer", "alpha", "devel")
	spec := `{"kind":"service","instances":0,"ports":["http"],"balancer":{"service":"shop","groups":["main"],"path":"/shop"},` + work + `}`
	w.must("PUT", "/v1/jobs/alpha/prod/shop", spec, team)
	p := w.do("PUT", "/v1/jobs/alpha/devel/shop", spec, devel).problem(http.StatusUnprocessableEntity)
	require.Equal(t, `cannot use the service "shop", which belongs to another job: set another balancer.service`,
		p.Errors[0].Message)
	w.must("PUT", "/v1/jobs/alpha/devel/shop", spec, team)
}

func TestPlan_ReportsTemporaryBlock(t *testing.T) { bubble.Run(t, testPlan_ReportsTemporaryBlock) }
func testPlan_ReportsTemporaryBlock(t *testing.T) {
	w := begin(t)
	w.put("alpha/prod/pay", batchWith(work))
	require.Less(t, w.do("POST", "/v1/holds", `{"work":["deploys"],"reason":"migration"}`).status, 300)
	require.Empty(t, w.plan("alpha/prod/pay", batchWith(work)).Blocked, "it starts no deploy")
	held := w.plan("alpha/prod/pay", batchWith(work+`,"retries":1`))
	require.Contains(t, held.Blocked, "migration")
	require.True(t, held.Temporary)
	other := w.plan("alpha/prod/pay", service)
	require.Equal(t, "alpha/prod/pay is a batch job and cannot become a service job: remove it first", other.Blocked)
	require.False(t, other.Temporary, "the hold does not hide this")
}

func TestRelations_TakeARoleForTheJobsThatTheyName(t *testing.T) {
	bubble.Run(t, testRelations_TakeARoleForTheJobsThatTheyName)
}
func testRelations_TakeARoleForTheJobsThatTheyName(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin, devel := w.token("admin", "*"), w.token("deployer", "alpha", "devel")
	const job = "/v1/jobs/alpha/devel/site"
	spec := func(field, pattern string) string {
		return `{"kind":"service","instances":0,"` + field + `":{"` + pattern + `":"host"},` + work + `}`
	}
	for pattern, takes := range map[string]string{
		"beta/prod/pay": "of beta in prod",
		"alpha/prod/*":  "of alpha in prod",
		"alpha/*/db":    "of alpha",
		"*/devel/db":    "of all teams",
	} {
		p := w.do("POST", job+"/plan", spec("near", pattern), devel).problem(http.StatusUnprocessableEntity)
		require.Equal(t, "reveals where these jobs run, so adding it takes viewer "+takes, p.Errors[0].Message)
		p = w.do("PUT", job, spec("apart", pattern), devel).problem(http.StatusUnprocessableEntity)
		require.Equal(t, "keeps these jobs off this job's agents, so adding it takes deployer "+takes,
			p.Errors[0].Message)
	}
	w.must("PUT", job+"?replace=true", spec("apart", "alpha/devel/db*"), devel)
	w.must("PUT", job+"?replace=true", spec("apart", "beta/prod/pay"), admin)
	w.must("PUT", job+"?replace=true", strings.Replace(spec("apart", "beta/prod/pay"), "./work", "./next", 1), devel)
}
