package daemon_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
)

func pooledWorkflow(job, pool string) string {
	return fmt.Sprintf("job: %s\nkind: workflow\ntasks: {load: {pool: %s, command: x, resources: {cpus: 0.1, "+
		"memory: 64MiB}}}\n", job, pool)
}

func poolFile(name, stages string) string {
	return fmt.Sprintf("---\npool: %s\nslots: 2\nstages: [%s]\n", name, stages)
}

func TestRepositories_PoolsRespectStages(t *testing.T) {
	bubble.Run(t, testRepositories_PoolsRespectStages)
}
func testRepositories_PoolsRespectStages(t *testing.T) {
	s, r := beginGroupWithTaskTime(t, 0, 0), gittest.New(t)
	r.Commit("Begin", map[string]string{"a.yaml": pooledWorkflow("shop/test/a", "db"),
		"pools.yaml": poolFile("shop/db", "devel, test") + poolFile("shop/skipped", "prod")})
	p := s.start(withRepositories(t, "shop: {url: '"+r.URL()+"', every: 24h, teams: [shop], stages: [devel, test]}\n"))
	require.Empty(t, p.checkRepository("shop").Trouble())
	_, err := p.SetPool(t.Context(), "shop/live", api.PoolRequest{Slots: 1, Stages: &[]string{"prod"}},
		client.WriteOptions{})
	require.NoError(t, err)
	pools := func() (all []string) {
		page, err := p.Pools(t.Context())
		require.NoError(t, err)
		for _, pool := range page.Items {
			all = append(all, fmt.Sprint(pool.Name, *pool.Stages, pool.By))
		}
		return all
	}
	for text, want := range map[string]string{
		poolFile("shop/db", ""):                         "also for stages that this repository does not deploy",
		poolFile("shop/db", "test, prod"):               "also for stages that this repository does not deploy",
		poolFile("shop/live", "test"):                   "already exists for stages",
		poolFile("bank/db", "test"):                     "may only declare pools of shop",
		poolFile("shop/db", "devel"):                    "is used by shop/test/a",
		"---\n" + pooledWorkflow("shop/devel/b", "new"): "no pool shop/new for the stage devel",
	} {
		r.Commit("Break", map[string]string{"pools.yaml": poolFile("shop/new", "test") + text})
		require.Contains(t, p.checkRepository("shop").Trouble(), want)
		require.Equal(t, []string{"shop/db[devel test]repository shop", "shop/live[prod]tester"}, pools())
	}
	r.Commit("Split the pool", map[string]string{"a.yaml": pooledWorkflow("shop/test/a", "new"),
		"pools.yaml": poolFile("shop/db", "devel") + poolFile("shop/new", "test")})
	require.Equal(t, map[api.SyncState]int{api.SyncSynced: 3}, p.checkRepository("shop").Sync)
	require.Equal(t,
		[]string{"shop/db[devel]repository shop", "shop/live[prod]tester", "shop/new[test]repository shop"}, pools())
}

// Otherwise, the group would later deploy the version that the ref has left.
func TestRepositories_WaitForAGroupThatHasYetToReachAJob(t *testing.T) {
	bubble.Run(t, testRepositories_WaitForAGroupThatHasYetToReachAJob)
}
func testRepositories_WaitForAGroupThatHasYetToReachAJob(t *testing.T) {
	s, r := beginGroupWithTaskTime(t, 0, 0), gittest.New(t)
	slow := serviceFile("shop/prod/a", "1") + "ready: {after: 1h}\n---\n"
	r.Commit("Begin", map[string]string{"a.yaml": slow + batchFile("shop/prod/b", "old")})
	p := s.start(withRepositories(t, "shop: {url: '"+r.URL()+"', every: 24h, teams: [shop]}\n"))
	require.Equal(t, map[api.SyncState]int{api.SyncDeploying: 2}, p.checkRepository("shop").Sync)
	r.Commit("Move", map[string]string{"a.yaml": slow, "b.yaml": batchFile("shop/prod/b", "new")})
	got := p.checkRepository("shop")
	require.Equal(t, api.RepositoryWaiting, got.State)
	require.Contains(t, got.Problems[0], "which has shop/prod/b, is in progress")
}

func TestRepositories_ReportInstancesThatDoNotStart(t *testing.T) {
	bubble.Run(t, testRepositories_ReportInstancesThatDoNotStart)
}
func testRepositories_ReportInstancesThatDoNotStart(t *testing.T) {
	s, r := beginGroupWithTaskTime(t, 0, 0), gittest.New(t)
	file := serviceFile("shop/prod/a", "1") + "constraints: ['rack = none']\nupdate: {deadline: 10s}\n"
	r.Commit("Begin", map[string]string{"a.yaml": file + "instances: 0\n"})
	p := s.start(withRepositories(t, "shop: {url: '"+r.URL()+"', every: 24h, teams: [shop]}\n"))
	p.eventually("it is deployed", func() bool { return p.checkRepository("shop").Sync[api.SyncSynced] == 1 })
	r.Commit("Scale", map[string]string{"a.yaml": file + "instances: 1\n"})
	require.Equal(t, map[api.SyncState]int{api.SyncDeploying: 1}, p.checkRepository("shop").Sync)
	p.eventually("the scaling fails", func() bool {
		job, err := p.Job(t.Context(), "shop/prod/a")
		return err == nil && job.Scaling.State == api.DeployFailed
	})
	require.Contains(t, p.checkRepository("shop").Trouble(), "no instance became ready within 10s")
}

func TestRepositories_ScalingByHandIsDrift(t *testing.T) {
	bubble.Run(t, testRepositories_ScalingByHandIsDrift)
}
func testRepositories_ScalingByHandIsDrift(t *testing.T) {
	s, r := beginGroupWithTaskTime(t, 0, 0), gittest.New(t)
	file := serviceFile("shop/prod/a", "1") + "ready: {after: 0s}\n"
	r.Commit("Begin", map[string]string{"a.yaml": file + "instances: 1\n"})
	p := s.start(withRepositories(t, "shop: {url: '"+r.URL()+"', every: 24h, teams: [shop]}\n"))
	p.eventually("it is deployed", func() bool { return p.checkRepository("shop").Sync[api.SyncSynced] == 1 })
	r.Commit("Scale", map[string]string{"a.yaml": file + "instances: 2\n"})
	require.Empty(t, p.checkRepository("shop").Trouble())
	_, err := p.ScaleJobFor(t.Context(), "shop/prod/a", 4, time.Hour, client.WriteOptions{})
	require.NoError(t, err)
	require.Empty(t, p.checkRepository("shop").Trouble(), "a temporary scale ends by itself")
	_, err = p.ScaleJob(t.Context(), "shop/prod/a", 3, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, "shop/prod/a: scaled by hand to 3, and its file has instances: 2",
		p.checkRepository("shop").Trouble())

	resp, err := http.Get(p.Base() + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	var metrics strings.Builder
	_, err = io.Copy(&metrics, resp.Body)
	require.NoError(t, err)
	require.Contains(t, metrics.String(), `perigee_repository_objects{repository="shop",sync="modified"} 1`)
	require.Contains(t, metrics.String(), `perigee_repository_state{repository="shop",state="deployed"} 1`)

	r.Commit("Leave it to the autoscaler", map[string]string{"a.yaml": file})
	require.Empty(t, p.checkRepository("shop").Trouble())
}

func TestRepositories_AJobMovesToAnother(t *testing.T) {
	bubble.Run(t, testRepositories_AJobMovesToAnother)
}
func testRepositories_AJobMovesToAnother(t *testing.T) {
	s, from, to := beginGroupWithTaskTime(t, 0, 0), gittest.New(t), gittest.New(t)
	batch := func(job, version string) string {
		return strings.Replace(serviceFile(job, version), "service", "batch", 1)
	}
	from.Commit("Begin", map[string]string{"a.yaml": batch("shop/prod/a", "1"), "b.yaml": batch("shop/prod/b", "1")})
	to.Commit("Begin", map[string]string{"c.yaml": batch("shop/prod/c", "1")})
	s.start(
		withRepositories(t,
			fmt.Sprintf("from: {url: '%s', every: 24h, teams: [shop]}\nto: {url: '%s', every: 24h, teams: [shop]}\n",
				from.URL(), to.URL())))
	p, _ := s.leader(s.all...)
	p.checkRepository("from")
	to.Commit("Take a", map[string]string{"a.yaml": batch("shop/prod/a", "2")})
	p.checkRepository("to")
	require.Contains(t, p.checkRepository("from").Jobs[0].Detail, "repository to defines it too")
	from.Commit("Leave a", map[string]string{"a.yaml": ""})
	require.Len(t, p.checkRepository("from").Jobs, 1, "nobody is advised to remove it")
}

func TestRepositories_AnOrphanWithAScheduleNeedsAttention(t *testing.T) {
	bubble.Run(t, testRepositories_AnOrphanWithAScheduleNeedsAttention)
}
func testRepositories_AnOrphanWithAScheduleNeedsAttention(t *testing.T) {
	s, r := beginGroupWithTaskTime(t, 0, 0), gittest.New(t)
	r.Commit("Begin", map[string]string{
		"a.yaml": cronFile("shop/prod/old", "./tick"), "b.yaml": batchFile("shop/prod/b", "./b"),
	})
	p := s.start(withRepositories(t, "shop: {url: '"+r.URL()+"', every: 24h, teams: [shop]}\n"))
	p.eventually("it is deployed", func() bool { return p.checkRepository("shop").Sync[api.SyncSynced] == 2 })
	r.Commit("Replace one", map[string]string{"a.yaml": cronFile("shop/prod/new", "./tock"), "b.yaml": ""})
	require.Equal(t, "shop/prod/old: its schedule still starts runs, although it is no longer in the repository: "+
		"`perigee job remove shop/prod/old` removes it", p.checkRepository("shop").Trouble())
	_, err := p.RemoveJob(t.Context(), "shop/prod/old", client.WriteOptions{})
	require.NoError(t, err)
	require.Empty(t, p.checkRepository("shop").Trouble())
}
