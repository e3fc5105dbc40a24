package daemon_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

const notAllowed = "is not from an allowed source: use artifacts.example.com, or ask an operator to add it to " +
	"jobs.artifact_hosts"

func withPolicy(o *daemon.Options) {
	o.Config.Jobs.Users, o.Config.Jobs.ArtifactHosts = "*/*/*={team}", "artifacts.example.com"
}

// A commit with one job that a deploy would reject changes nothing.
func TestPolicy_AppliesToRepositories(t *testing.T) {
	bubble.Run(t, testPolicy_AppliesToRepositories)
}
func testPolicy_AppliesToRepositories(t *testing.T) {
	s, r := beginGroupWithTaskTime(t, 0, 0), gittest.New(t)
	flow := func(fields string) string {
		return "job: shop/prod/flow\nkind: workflow\ntasks:\n  load: {command: ./load, resources: {cpus: 0.1, " +
			"memory: 64MiB}, " + fields + "}\n"
	}
	r.Commit("Begin", map[string]string{"a.yaml": serviceFile("shop/prod/a", "1"), "flow.yaml": flow("user: bank")})
	p := s.start(withPolicy, withRepositories(t, "shop: {url: '"+r.URL()+"', every: 24h, teams: [shop]}\n"))
	rejects := func(wantText string) {
		t.Helper()
		status := p.checkRepository("shop")
		require.Equal(t, api.RepositoryFailing, status.State)
		require.Contains(t, strings.Join(status.Problems, "\n"), wantText)
		jobs, err := p.Jobs(t.Context(), client.JobFilter{})
		require.NoError(t, err)
		require.Empty(t, jobs.Items)
	}
	rejects(`tasks.load.user: "bank" is not allowed for this job: use shop`)
	r.Commit("Upload", map[string]string{"flow.yaml": flow("outputs: [a.xml]")})
	rejects("tasks.load.outputs: no output store is configured")
	r.Commit("Secret", map[string]string{"flow.yaml": flow("secrets: {PASSWORD: 'db#password'}")})
	rejects("shop has no secret db")

	// Each service fits the quota, and both together do not.
	require.Equal(t, http.StatusOK, p.send(t, "PUT", "/v1/quotas/shop", `{"production":{"cpus":0.15}}`))
	r.Commit("Second", map[string]string{"flow.yaml": "", "b.yaml": serviceFile("shop/prod/b", "1")})
	rejects("the quota of team shop in production would be exceeded")
}

// send returns the status of a request.
func (p *process) send(t *testing.T, method, path, body string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, p.Base()+path, strings.NewReader(body))
	require.NoError(t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode
}

func TestPolicy_AppliesToSingularitysAPI(t *testing.T) {
	bubble.Run(t, testPolicy_AppliesToSingularitysAPI)
}
func testPolicy_AppliesToSingularitysAPI(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start(withSingularity, withPolicy)
	store := bubble.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("a host that is not allowed was contacted")
	}))
	defer store.Close()
	p.singularity(http.StatusOK, "POST", "/requests", `{"id":"Report","requestType":"ON_DEMAND"}`)
	deploy := func(fields string) string {
		return p.singularity(http.StatusBadRequest, "POST", "/deploys", singularityDeploy("Report", fields))
	}
	require.Contains(t, deploy(`"user":"bank",`), "is not allowed for this job: use alpha")
	require.Contains(t, deploy(`"uris":[{"uri":"`+store.URL+`/a"}],`), notAllowed)
}
