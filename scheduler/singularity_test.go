package scheduler_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler"
)

func withSingularity(o *scheduler.Options) {
	o.Config.Singularity = config.Singularity{Enabled: true, Checksums: true, Jobs: "alpha/prod", Requests: "Pay*=bank/prod"}
}

// singularity calls Singularity's API, and returns the body of a response with the wanted status.
func (p *process) singularity(status int, method, path, body string) string {
	p.Helper()
	req, err := http.NewRequestWithContext(p.Context(), method, p.Base()+"/singularity/api"+path, strings.NewReader(body))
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
	return `{"deploy":{"requestId":"` + request + `","id":"d1","command":"new",` + more + `"resources":{"cpus":0.1,"memoryMb":64}}}`
}

func TestSingularity_LabelsCountOnlyInTheConfiguredStage(t *testing.T) {
	t.Parallel()
	p := beginLasting(t, 0, 0).start(withSingularity)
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
	t.Parallel()
	p := beginLasting(t, 0, 0).start(withSingularity)
	const job = "alpha/prod/report"
	_, err := p.PutJob(t.Context(), specOf(t, job, labelledBatch("Report", "")), client.PutOptions{})
	require.NoError(t, err)
	changed := specOf(t, job, labelledBatch("Report", `"owners":["ann@example.com"],`))
	var downloads atomic.Int32
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
