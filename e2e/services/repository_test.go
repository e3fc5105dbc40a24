package services

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
)

const (
	committedService = "job: shop/prod/web\nkind: service\ncommand: 'echo VERSION; exec sleep 3600'\n" +
		"resources: {cpus: 0.1, memory: 32MiB}\n"
	committedFlow = `job: shop/prod/report
kind: workflow
defaults: {resources: {cpus: 0.1, memory: 32MiB}}
tasks:
  extract: {command: "true"}
  load: {needs: [extract], command: "true"}
`
)

// A commit deploys a service and a workflow, a broken one changes nothing and says why, and the fix deploys.
func TestRepository_DeploysCommits(t *testing.T) {
	t.Parallel()
	r := gittest.New(t)
	r.Commit("Begin", map[string]string{"jobs/web.yaml": committedService, "jobs/report.yaml": committedFlow})
	settings := filepath.Join(t.TempDir(), "repositories.yaml")
	require.NoError(t,
		os.WriteFile(settings, []byte("shop: {url: '"+r.URL()+"', directory: jobs, teams: [shop], every: 1s}\n"),
			0o600))
	require.NoError(t, e2e.Shared.Open())
	s := e2e.Shared.OwnScheduler(t, "repository", "--repositories-file", settings)
	w := e2e.NewWorld(t, s.URL)
	state := func(want api.RepositoryState, commit string) {
		w.Await("shop/prod/web", "the commit is "+string(want), func() bool {
			repoStatus, err := w.Repository(w.Ctx, "shop")
			require.NoError(t, err)
			newest := repoStatus.Commit
			if want == api.RepositoryFailing {
				newest = repoStatus.Failing
			}
			return repoStatus.State == want && newest != nil && newest.ID == commit
		})
	}
	state(api.RepositoryDeployed, r.Git("rev-parse", "HEAD"))
	w.AwaitDeployEnd("shop/prod/web", 1, api.DeploySucceeded)
	require.Contains(t, w.Must("run", "shop/prod/report", "--wait"), "succeeded")

	broken := r.Commit("Break", map[string]string{
		"jobs/web.yaml": committedService + "instances: many\n", "jobs/report.yaml": committedFlow + "timeout: 1h\n",
	})
	state(api.RepositoryFailing, broken)
	require.Contains(t, w.Must("repository", "show", "shop"), "jobs/web.yaml:5:12: instances:")
	require.Regexp(t, `(?m)^shop +failing +\w{8} .*jobs/web.yaml:5:12: instances:`, w.Must("repository", "list"))
	check := w.CLI("repository", "check", "shop")
	require.Equal(t, 1, check.Code)
	require.Contains(t, check.Stdout, "jobs/web.yaml:5:12: instances:")
	require.EqualValues(t, 1, w.GetJob("shop/prod/web").Deploy)
	require.EqualValues(t, 1, w.GetJob("shop/prod/report").Deploy)

	require.Regexp(t, `Source: repository shop, jobs/web.yaml, commit \w{8} \(synced\)\n  commit `+broken[:8]+
		` was rejected`, w.Must("explain", "shop/prod/web"))

	fixed := r.Commit("Mend", map[string]string{"jobs/web.yaml": committedService + "instances: 2\nenv: {MORE: '1'}\n"})
	state(api.RepositoryDeployed, fixed)
	w.AwaitDeployEnd("shop/prod/web", 2, api.DeploySucceeded)
	require.Contains(t, w.Must("repository", "check", "shop"), fixed[:8]+" Mend")
	require.EqualValues(t, 2, w.GetJob("shop/prod/report").Deploy)
	require.Contains(t, w.Must("deploys", "shop/prod/web"), "Mend ("+fixed[:8]+")")

	w.Must("remove", "--yes", "shop/prod/report")
	require.Equal(t, 7, w.CLI("repository", "check", "shop").Code)
	require.Regexp(t, `deployed, out of sync .*shop/prod/report: removed by hand`, w.Must("repository", "list"))

	r.Commit("Crash",
		map[string]string{"jobs/web.yaml": strings.Replace(committedService, "exec sleep 3600", "exit 1", 1) +
			"ready: {after: 5m}\nupdate: {retries: 0}\n"})
	w.CLI("repository", "check", "shop")
	w.AwaitDeployEnd("shop/prod/web", 3, api.DeployRolledBack)
	require.Equal(t, 1, w.CLI("repository", "check", "shop").Code)
	require.Regexp(t, `degraded .*shop/prod/web: deploy 3 was rolled back`, w.Must("repository", "list"))
}

// The command line takes the same directory as a repository does, with its pools.
func TestRepository_DeployedByHand(t *testing.T) {
	w, dir := e2e.Begin(t), t.TempDir()
	write := func(name, text string) {
		require.NoError(t,
			os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "TEAM", w.Team)), 0o600))
	}
	write("a.yaml", "job: TEAM/devel/flow\nkind: workflow\ntasks: {load: {run: TEAM/devel/load, pool: db}}\n")
	write("pool.yaml", "pool: TEAM/db\nslots: 2\nstages: [devel]\n")
	require.Contains(t, w.Must("validate", dir), w.Team+"/db, a pool with 2 slots for devel")
	require.Equal(t, 3, w.CLI("deploy", dir).Code, "the job of its task is missing")

	write("b.yaml", "job: TEAM/devel/load\nkind: batch\ncommand: 'true'\nresources: {cpus: 0.1, memory: 32MiB}\n")
	plan := w.CLI("plan", dir)
	require.Equal(t, 7, plan.Code)
	require.Contains(t, plan.Stdout, "/db  would be created with 2 slots for devel")
	require.NotContains(t, plan.Stdout, "there is no pool")
	require.Contains(t, w.Must("deploy", dir), "/db has 2 slots for devel")
	require.Contains(t, w.Must("plan", dir), "/db  nothing to change")
}
