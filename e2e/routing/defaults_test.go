package routing

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// plainShop says nothing about draining, readiness or updates.
const plainShop = `
job: JOB
kind: service
instances: 2
app: shop
env: {VERSION: v%d}
resources: {cpus: 0.05, memory: 48MiB, disk: 32MiB}
ports: [http]
health: {http: {port: http}}
`

func TestDefaults_TenDeploysLoseNoRequest(t *testing.T) {
	testtier.Require(t, testtier.Integration)
	const deploys = 10
	w := e2e.Begin(t)
	job := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", fmt.Sprintf(plainShop, 0)))
	traefik := startTraefik(w, job, "Host(`shop.example.com`)", "PathPrefix(`/`)")
	require.Eventually(t, func() bool {
		_, err := e2e.RequestVersion(http.DefaultClient, http.MethodGet, traefik)
		return err == nil
	}, e2e.Timeout, 20*time.Millisecond, "Traefik has the service")
	users := map[string]*e2e.Load{"HAProxy": w.StartLoad(w.Balance(job)), "Traefik": w.StartLoad(traefik)}

	for version := 1; version <= deploys; version++ {
		w.Must("deploy", w.JobFile("shop", fmt.Sprintf(plainShop, version)))
	}
	w.Await(job, "the old tasks have ended", func() bool { return w.GetJob(job).Tasks.Stopping == 0 })
	for router, u := range users {
		u.AwaitOnly(fmt.Sprint("v", deploys))
		u.RequireNoErrors()
		t.Logf("responses through %s, by version: %v", router, u.Count())
	}
}
