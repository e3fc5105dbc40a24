package daemon_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/frontends/singularity"
)

func withSingularity(o *daemon.Options) {
	o.Config.Singularity = config.Singularity{
		Enabled: true, Checksums: true, Jobs: "alpha/prod", Requests: "Pay*=bank/prod",
	}
}

// singularity calls Singularity's API, and returns the body of a response with the wanted status.
func (p *process) singularity(status int, method, path, body string) string {
	p.Helper()
	req, err := http.NewRequestWithContext(p.Context(), method, p.Base()+"/singularity/api"+path,
		strings.NewReader(body))
	require.NoError(p, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(p, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(p, err)
	require.Equal(p, status, resp.StatusCode, string(text))
	return string(text)
}

func labelledBatch(request, more string) string {
	return `{"kind":"batch","command":"old","resources":{"cpus":0.1,"memory":"64MiB"},` + more +
		`"labels":{"singularity.request":"` + request + `"}}`
}

func singularityDeploy(request, more string) string {
	return `{"deploy":{"requestId":"` + request + `","id":"d1","command":"new",` + more +
		`"resources":{"cpus":0.1,"memoryMb":64}}}`
}

func TestSingularity_LabelsCountOnlyInTheConfiguredStage(t *testing.T) {
	bubble.Run(t, testSingularity_LabelsCountOnlyInTheConfiguredStage)
}
func testSingularity_LabelsCountOnlyInTheConfiguredStage(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start(withSingularity)
	impostors := map[string]string{
		"beta/devel/mine": "Billing", "alpha/devel/copy": "Billing",
		"bank/prod/grab":  "Billing", // a team that has other requests
		"alpha/prod/grab": "Payroll", "bank/devel/copy": "Payroll", "beta/prod/ghost": "Ghost",
	}
	put := func(job, request string) {
		_, err := p.PutJob(t.Context(), specOf(t, job, labelledBatch(request, "")), client.PutOptions{})
		require.NoError(t, err)
	}
	for job, request := range impostors {
		put(job, request)
	}
	put("bank/prod/imported", "Payroll")

	p.singularity(http.StatusOK, "POST", "/requests", `{"id":"Billing","requestType":"ON_DEMAND"}`)
	p.singularity(http.StatusOK, "POST", "/deploys", singularityDeploy("Billing", ""))
	p.singularity(http.StatusOK, "POST", "/deploys", singularityDeploy("Payroll", ""))
	p.singularity(http.StatusNotFound, "POST", "/deploys", singularityDeploy("Ghost", ""))
	require.Contains(t, p.command("alpha/prod/billing"), "new")
	require.Contains(t, p.command("bank/prod/imported"), "new")
	for job := range impostors {
		require.Equal(t, "old", p.command(job), job)
	}
	list := p.singularity(http.StatusOK, "GET", "/requests", "")
	require.Equal(t, 2, strings.Count(list, `"requestType"`), list)
}

// Somebody changes the job while the scheduler downloads an artifact of the deploy.
func TestSingularity_DeployKeepsAConcurrentChange(t *testing.T) {
	bubble.Run(t, testSingularity_DeployKeepsAConcurrentChange)
}
func testSingularity_DeployKeepsAConcurrentChange(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start(withSingularity)
	const job = "alpha/prod/report"
	_, err := p.PutJob(t.Context(), specOf(t, job, labelledBatch("Report", "")), client.PutOptions{})
	require.NoError(t, err)
	changed := specOf(t, job, labelledBatch("Report", `"owners":["ann@example.com"],`))
	var downloads atomic.Int32
	store := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		downloads.Add(1)
		_, err := p.PutJob(r.Context(), changed, client.PutOptions{})
		assert.NoError(t, err)
		fmt.Fprint(w, "program")
	}))
	defer store.Close()

	p.singularity(http.StatusOK, "POST", "/deploys", singularityDeploy("Report", `"uris":[{"uri":"`+store.URL+`/a"}],`))
	j, err := p.Job(t.Context(), job)
	require.NoError(t, err)
	require.Contains(t, j.Spec.Command, "new")
	require.Equal(t, []string{"ann@example.com"}, j.Spec.Owners)
	require.EqualValues(t, 1, downloads.Load())
}

// Somebody changes the job before each attempt.
func TestSingularity_DeployGivesUpAfterFiveAttempts(t *testing.T) {
	bubble.Run(t, testSingularity_DeployGivesUpAfterFiveAttempts)
}
func testSingularity_DeployGivesUpAfterFiveAttempts(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start()
	const job = "alpha/prod/report"
	attempts := 0
	change := func() {
		spec := specOf(t, job, labelledBatch("Report", fmt.Sprintf(`"env":{"N":"%d"},`, attempts)))
		_, err := p.PutJob(t.Context(), spec, client.PutOptions{})
		assert.NoError(t, err)
	}
	change()
	base, err := url.Parse(p.Base())
	require.NoError(t, err)
	interfering := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(base)
		if r.In.Method != http.MethodGet {
			attempts++
			change()
		}
	}}
	server := singularity.New(singularity.Options{API: interfering, PublicURL: p.Base(),
		StageOf: func(string) string { return "alpha/prod" }})

	resp, body := httptest.NewRecorder(), strings.NewReader(singularityDeploy("Report", ""))
	server.ServeHTTP(resp, httptest.NewRequestWithContext(t.Context(), "POST", singularity.Root+"/deploys", body))
	require.Equal(t, http.StatusConflict, resp.Code, resp.Body.String())
	require.Contains(t, resp.Body.String(), "Report keeps being changed by others, so nothing was deployed")
	require.Equal(t, 5, attempts)
	require.Equal(t, "old", p.command(job))
}

func TestSingularity_KnowsTheLastThousandDeploys(t *testing.T) {
	bubble.Run(t, testSingularity_KnowsTheLastThousandDeploys)
}
func testSingularity_KnowsTheLastThousandDeploys(t *testing.T) {
	p := beginGroupWithTaskTime(t, 0, 0).start(withSingularity)
	const job, first = "alpha/prod/report", "/history/request/Report/deploy/d1"
	notes := api.DeployNotes{Links: map[string]string{"singularity": p.Base() + singularity.Root + first}}
	_, err := p.StartDeploy(t.Context(),
		&api.DeployRequest{Spec: specOf(t, job, labelledBatch("Report", "")), DeployNotes: notes},
		client.WriteOptions{})
	require.NoError(t, err)
	last := uint32(1)
	// deploy adds n deploys, and waits until history has them.
	deploy := func(n int) {
		var deploying errgroup.Group
		deploying.SetLimit(16)
		for range n {
			last++
			spec := specOf(t, job, labelledBatch("Report", fmt.Sprintf(`"env":{"N":"%d"},`, last)))
			deploying.Go(func() error {
				_, err := p.PutJob(t.Context(), spec, client.PutOptions{})
				return err
			})
		}
		require.NoError(t, deploying.Wait())
		p.eventually("history has the last deploy", func() bool {
			page, err := p.PastDeploys(t.Context(), api.HistoryFilter{Job: job, Limit: 100})
			return err == nil && slices.ContainsFunc(page.Items, func(d api.Deploy) bool { return d.Number == last })
		})
	}
	deploy(0)
	for isLive := true; isLive; { // a deploy is pruned only by a later one, once core knows that history has it
		require.Less(t, int(last), 900, "the first deploy stays in the live state")
		deploy(20)
		page, err := p.PastDeploys(t.Context(), api.HistoryFilter{Job: job, Limit: 1000})
		require.NoError(t, err)
		isLive = !slices.ContainsFunc(page.Items, func(d api.Deploy) bool { return d.Number == 1 && d.Archived })
	}
	deploy(1000 - int(last))
	require.Contains(t, p.singularity(http.StatusOK, "GET", first, ""), `"deployState":"SUCCEEDED"`)
	deploy(1)
	require.Contains(t, p.singularity(http.StatusNotFound, "GET", first, ""), "Couldn't find deploy d1")
}

func TestSingularity_LeavesAServiceAutoscaled(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		p := beginGroupWithTaskTime(t, 0, 0).start(withSingularity)
		const job = "alpha/prod/web"
		_, err := p.PutJob(t.Context(), specOf(t, job, `{"kind":"service","command":"serve",
			"resources":{"cpus":0.1,"memory":"64MiB"},"labels":{"singularity.request":"Web"},
			"autoscale":{"min":2,"max":5,"cpu":"70%"}}`), client.PutOptions{})
		require.NoError(t, err)

		p.singularity(http.StatusOK, http.MethodPost, "/requests", `{"id":"Web","requestType":"SERVICE"}`)
		j, err := p.Job(t.Context(), job)
		require.NoError(t, err)
		require.NotNil(t, j.Spec.Autoscale)
		require.Equal(t, 2, j.Instances)

		p.singularity(http.StatusOK, http.MethodPut, "/requests/request/Web/scale", `{"instances":4}`)
		require.Contains(t, p.singularity(http.StatusConflict, http.MethodDelete, "/requests/request/Web/scale", ""),
			"change autoscale.min")
	})
}
