package routing

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

const brokenHost = "127.0.0.2"

// failsOnBrokenHost is the part of a job file with which its tasks go to the broken agent first, and fail there.
const failsOnBrokenHost = "setup: ['test $PERIGEE_HOST != " + brokenHost + "']\nprefer: [host = " + brokenHost + "]\n"

func beginWithAgents(t *testing.T, opts mesostest.Options) *e2e.World {
	t.Parallel()
	s, err := e2e.StartCluster(t, "broken", opts).StartScheduler(t.Context(), "broken")
	require.NoError(t, err)
	return e2e.NewWorld(t, s.URL)
}

// One of three agents fails every new task. No deploy, run or request fails, and the operator learns which agent it is.
func TestBrokenAgent_FailsNoDeployRunOrRequest(t *testing.T) {
	testtier.Require(t, testtier.All)
	w := beginWithAgents(t, mesostest.Options{Agents: e2e.Agents(3)})
	shop := w.JobName("shop")
	w.Must("deploy", w.JobFile("shop", e2e.Shop))
	users := w.StartLoad(w.Balance(shop))
	users.AwaitOnly("v1")

	next := strings.Replace(e2e.ShopVersion("{VERSION: v2}"), "retries: 0", "retries: 1", 1)
	w.Must("deploy", w.JobFile("shop", next+failsOnBrokenHost))
	users.AwaitOnly("v2")
	require.Contains(t, w.Must("explain", shop), "failures were on "+brokenHost)

	runAll(w, "lint", 6)
	w.Await(shop, "the agent needs attention", func() bool {
		return strings.Contains(w.CLI("status").Stdout, "`"+brokenHost+"` may be broken")
	})
	require.Equal(t, 1, strings.Count(w.Must("agent", "list"), "suspect: "))
	for _, run := range runAll(w, "test", 6) {
		require.EqualValues(t, 1, run.Attempts, "new tasks avoid the suspect agent")
	}
	users.RequireNoErrors()

	pinned := w.JobName("pinned")
	w.Must("deploy", "--detach", w.JobFile("pinned", e2e.SleeperJob+failsOnBrokenHost+
		"constraints: [host = "+brokenHost+"]\nupdate: {retries: 100}\n"))
	w.Await(pinned, "its crash loop names the host", func() bool {
		return strings.Contains(w.CLI("status", pinned, "-o", "json").Stdout, "(on "+brokenHost+")")
	})
}

// runAll starts runs with one retry, and waits until all have succeeded.
func runAll(w *e2e.World, name string, n int) (runs []api.Run) {
	job := w.JobName(name)
	w.Must("deploy", w.JobFile(name, e2e.SmallBatch+"command: 'true'\nretries: 1\n"+failsOnBrokenHost))
	_, err := w.StartRuns(w.Ctx, job, make([]api.NewRun, n), client.WriteOptions{})
	require.NoError(w, err)
	w.Await(job, "all runs have succeeded", func() bool {
		page, err := w.Runs(w.Ctx, job, client.RunFilter{})
		require.NoError(w, err)
		runs = page.Items
		return len(runs) == n && !slices.ContainsFunc(runs, func(r api.Run) bool { return r.State != "succeeded" })
	})
	return runs
}

func TestArtifactOutage_ADeployFindsTheAgentWithTheArtifact(t *testing.T) {
	testtier.Require(t, testtier.All)
	w := beginWithAgents(t, mesostest.Options{Agents: e2e.Agents(3), SeparateCaches: true})
	const program = "#!/bin/sh\nexec sleep 1000\n"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, program) }))
	defer server.Close()
	spec := e2e.SleeperJob + fmt.Sprintf("artifacts: [{uri: %s/app, sha256: %x}]\nupdate: {retries: 1}\n",
		server.URL, sha256.Sum256([]byte(program)))
	w.Must("deploy", w.JobFile("app", spec+"constraints: [host = 127.0.0.1]\n"))
	server.Close()
	w.Must("deploy", w.JobFile("app", spec+"prefer: [host != 127.0.0.1]\n"))
	if !mesostest.Enabled() { // real agents on one machine share the cache
		require.Contains(t, w.AwaitOnePerHost(w.JobName("app"), 1), "127.0.0.1")
	}
}
