package cli_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
)

const (
	committedService = "job: shop/prod/web\nkind: service\ncommand: ./serve\nresources: {cpus: 0.05, memory: 32MiB}\n"
	committedFlow    = `job: shop/prod/report
kind: workflow
defaults: {resources: {cpus: 0.1, memory: 32MiB}}
tasks:
  extract: {command: "true"}
  load: {needs: [extract], command: "true"}
`
)

// A commit deploys a service and a workflow, a broken one changes nothing and says why, and the fix deploys.
func TestRepository_DeploysCommits(t *testing.T) { bubble.Run(t, testRepository_DeploysCommits) }
func testRepository_DeploysCommits(t *testing.T) {
	r := gittest.New(t)
	r.Commit("Begin", map[string]string{"jobs/web.yaml": committedService, "jobs/report.yaml": committedFlow})
	settings := filepath.Join(t.TempDir(), "repositories.yaml")
	require.NoError(t,
		os.WriteFile(settings, []byte("shop: {url: '"+r.URL()+"', directory: jobs, teams: [shop], every: 1m}\n"),
			0o600))
	w := begin(t, func(c *config.Server) { c.Repositories.File = settings })
	state := func(want api.RepositoryState, commit string) {
		bubble.Eventually(t, "the commit is "+string(want), func() bool {
			repoStatus, err := w.Repository(t.Context(), "shop")
			require.NoError(t, err)
			newest := repoStatus.Commit
			if want == api.RepositoryFailing {
				newest = repoStatus.Failing
			}
			return repoStatus.State == want && newest != nil && newest.ID == commit
		})
	}
	state(api.RepositoryDeployed, r.Git("rev-parse", "HEAD"))
	w.awaitDeployEnd("shop/prod/web", 1, api.DeploySucceeded)
	w.must("run", "shop/prod/report")
	bubble.Eventually(t, "the workflow runs", func() bool {
		return w.job("shop/prod/report--extract").Tasks.Running == 1
	})

	broken := r.Commit("Break", map[string]string{
		"jobs/web.yaml": committedService + "instances: many\n", "jobs/report.yaml": committedFlow + "timeout: 1h\n",
	})
	state(api.RepositoryFailing, broken)
	require.Contains(t, w.must("repository", "show", "shop"), "jobs/web.yaml:5:12: instances:")
	require.Regexp(t, `(?m)^shop +failing +\w{8} .*jobs/web.yaml:5:12: instances:`, w.must("repository", "list"))
	check := w.run("repository", "check", "shop")
	require.Equal(t, 1, check.code)
	require.Contains(t, check.stdout, "jobs/web.yaml:5:12: instances:")
	require.EqualValues(t, 1, w.job("shop/prod/web").Deploy)
	require.EqualValues(t, 1, w.job("shop/prod/report").Deploy)

	require.Regexp(t, `Source: repository shop, jobs/web.yaml, commit \w{8} \(synced\)\n  commit `+broken[:8]+
		` was rejected`, w.must("explain", "shop/prod/web"))

	fixed := r.Commit("Mend", map[string]string{"jobs/web.yaml": committedService + "instances: 2\nenv: {MORE: '1'}\n"})
	state(api.RepositoryDeployed, fixed)
	w.awaitDeployEnd("shop/prod/web", 2, api.DeploySucceeded)
	require.Contains(t, w.must("repository", "check", "shop"), fixed[:8]+" Mend")
	require.EqualValues(t, 2, w.job("shop/prod/report").Deploy)
	require.Contains(t, w.must("deploy", "list", "shop/prod/web"), "Mend ("+fixed[:8]+")")

	w.must("job", "remove", "--yes", "shop/prod/report")
	require.Equal(t, 7, w.run("repository", "check", "shop").code)
	require.Regexp(t, `deployed, out of sync .*shop/prod/report: removed by hand`, w.must("repository", "list"))

	r.Commit("Grow", map[string]string{"jobs/web.yaml": oversized(committedService) + "update: {deadline: 1m}\n"})
	w.run("repository", "check", "shop")
	w.awaitDeployEnd("shop/prod/web", 3, api.DeployRolledBack)
	require.Equal(t, 1, w.run("repository", "check", "shop").code)
	require.Regexp(t, `degraded .*shop/prod/web: deploy 3 was rolled back`, w.must("repository", "list"))
}

// The command line takes the same directory as a repository does, with its pools.
func TestRepository_DeployedByHand(t *testing.T) { bubble.Run(t, testRepository_DeployedByHand) }
func testRepository_DeployedByHand(t *testing.T) {
	w, dir := begin(t), t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	write("a.yaml", "job: shop/devel/flow\nkind: workflow\ntasks: {load: {run: shop/devel/load, pool: db}}\n")
	write("pool.yaml", "pool: shop/db\nslots: 2\nstages: [devel]\n")
	require.Contains(t, w.must("validate", dir), "shop/db, a pool with 2 slots for devel")
	require.Equal(t, 3, w.run("deploy", dir).code, "the job of its task is missing")

	write("b.yaml", "job: shop/devel/load\nkind: batch\ncommand: 'true'\nresources: {cpus: 0.1, memory: 32MiB}\n")
	plan := w.run("plan", dir)
	require.Equal(t, 7, plan.code)
	require.Contains(t, plan.stdout, "/db  would be created with 2 slots for devel")
	require.NotContains(t, plan.stdout, "there is no pool")
	require.Contains(t, w.must("deploy", dir), "/db has 2 slots for devel")
	require.Contains(t, w.must("plan", dir), "/db  nothing to change")
}
