package routing

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// A deploy that is stuck on one instance goes through a drain, a scale and a replacing deploy, behind HAProxy.
func TestDisturbedDeploy_LosesNoRequest(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]strategy{
		"blue-green": {update: "strategy: blue-green, keep: 1s", isAllAtOnce: true, tier: testtier.Integration},
		"rolling":    {update: "batch: [1, 1, 2]", tier: testtier.All},
		"canary":     {update: "strategy: canary, steps: [{instances: 2, bake: 2s}]", tier: testtier.All},
		"stop-first": {update: "batch: [1, 1, 2], stop_first: true, max_unavailable: 2", down: 1, tier: testtier.All},
	} {
		t.Run(name, func(t *testing.T) {
			testtier.Require(t, s.tier)
			s.disturb(e2e.StartRacks(t))
		})
	}
}

type strategy struct {
	update      string
	isAllAtOnce bool // the stuck version gets no traffic
	down        int  // instances that do not serve while it is stuck
	tier        testtier.Tier
}

// file returns the job file of a version. Instance 1 of v2 never becomes ready.
func (s strategy) file(w *e2e.World, version string) string {
	text := strings.Replace(e2e.ShopVersion("{VERSION: "+version+"}"), "batch: 2, deadline: 60s", s.update, 1)
	return w.JobFile("shop", text+`ready: {command: {command: 'test $VERSION.$PERIGEE_INSTANCE != v2.1'}, interval: 1s}
spread: host
`)
}

func (s strategy) disturb(w *e2e.World) {
	job := w.JobName("shop")
	w.Must("deploy", s.file(w, "v1"))
	users := w.StartLoad(w.Balance(job))
	users.AwaitOnly("v1")

	w.Must("deploy", "--detach", s.file(w, "v2"))
	w.Await(job, "the deploy is stuck on instance 1", func() bool {
		progress := w.GetDeploy(job, 2).Rollout.Progress
		return progress[0].Deploy == 2 && progress[0].Ready && progress[1].Deploy == 2 && progress[1].State == "running"
	})

	serving, err := w.Endpoints(w.Ctx, job)
	require.NoError(w, err)
	host := serving.Endpoints[1].Host // beside the stuck task, unless the job stops first
	w.Must("agent", "drain", host, "--reason", "new kernel")
	left, err := w.Tasks(w.Ctx, client.TaskFilter{Host: host})
	require.NoError(w, err)
	require.Empty(w, left.Items)

	w.Must("scale", job, "5", "--for", "1h")
	w.Await(job, "the added instance serves", func() bool { return w.GetJob(job).Tasks.Ready == 5-s.down })
	require.Equal(w, api.DeployInProgress, w.GetDeploy(job, 2).State)

	w.Must("deploy", "--replace", s.file(w, "v3"))
	users.AwaitOnly("v3")
	w.AwaitReady(job, 5)
	require.Equal(w, s.isAllAtOnce, users.Count()["v2"] == 0)
	users.RequireNoErrors()
}
