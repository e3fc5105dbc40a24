package daemon_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
)

// Settings that decide how the deploy of a service goes.
const (
	deploysAtOnce = "ready: {after: 0s}\n"
	deploysSlowly = "ready: {after: 1h}\nupdate: {deadline: 2h}\n"
	failsToDeploy = "constraints: ['rack = none']\nupdate: {deadline: 10s}\n"
)

const followedA, followedB = "shop/prod/a", "shop/prod/b"

// followedFile is a repository with one file, which has the service followedA and then the batch job followedB.
type followedFile struct {
	*process
	commit  func(message string, files map[string]string) string
	readmes int
}

func beginFollowedFile(t *testing.T) *followedFile {
	s, r := beginGroupWithTaskTime(t, 0, 0), gittest.New(t)
	r.Commit("Begin", followedVersions("1", deploysAtOnce, "1"))
	follow := withRepositories(t, "shop: {url: '"+r.URL()+"', every: 24h, teams: [shop]}\n")
	s.start(follow)
	s.start(follow)
	f := &followedFile{commit: r.Commit}
	f.process, _ = s.leader(s.all...)
	f.checkRepository("shop")
	f.await(api.SyncSynced, api.SyncSynced)
	return f
}

func followedVersions(a, settings, b string) map[string]string {
	return map[string]string{"j.yaml": serviceFile(followedA, a) + settings + "---\n" + batchFile(followedB, "b"+b)}
}

func (f *followedFile) push(a, settings, b string) *api.Repository {
	f.commit("Change", followedVersions(a, settings, b))
	return f.checkRepository("shop")
}

func (f *followedFile) pushReadme() *api.Repository {
	f.readmes++
	f.commit("Explain", map[string]string{"README": fmt.Sprint(f.readmes)})
	return f.checkRepository("shop")
}

// await waits for the sync states of both jobs, and for the end of their deploys.
func (f *followedFile) await(a, b api.SyncState) {
	f.Helper()
	f.eventually(fmt.Sprint("the jobs are ", a, " and ", b), func() bool {
		r, err := f.Repository(f.Context(), "shop")
		return err == nil && r.Jobs[0].Sync == a && r.Jobs[1].Sync == b && r.Jobs[0].State != api.DeployRollingBack
	})
}

func (f *followedFile) requireVersions(a, b string) {
	f.Helper()
	require.Equal(f, []string{"./run " + a, "b" + b}, []string{f.command(followedA), f.command(followedB)})
}

func (f *followedFile) must(_ any, err error) {
	f.Helper()
	require.NoError(f, err)
}

func (f *followedFile) deployByHand(version, readyAfter string) {
	spec := specOf(f.T, followedA, `{"kind":"service","command":"./run `+version+
		`","resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":"`+readyAfter+`"}}`)
	f.must(f.StartDeploy(f.Context(), &api.DeployRequest{Spec: spec, Replace: true}, client.WriteOptions{}))
}

func (f *followedFile) failOver() {
	f.must(f.StepDown(f.Context()))
	f.process, _ = f.leader(f.all...)
}

// expireGroups lets another team displace all finished groups. Its groups fail, since only those displace a failure.
func (f *followedFile) expireGroups() {
	groups, err := f.Groups(f.Context(), 1, "")
	require.NoError(f, err)
	for i := range 101 {
		spec := specOf(f.T, fmt.Sprint("bank/devel/x", i), `{"kind":"service","command":"x",
			"constraints":["rack = none"],"update":{"deadline":"10s"},"resources":{"cpus":0.1,"memory":"64MiB"}}`)
		f.must(f.StartGroup(f.Context(), &api.DeployGroupRequest{Specs: []api.Spec{*spec}}, client.WriteOptions{}))
	}
	f.eventually("the repository's group has expired", func() bool {
		_, err := f.Group(f.Context(), groups.Items[0].ID)
		return err != nil
	})
}

func TestRepositories_TheNewestIntentWins(t *testing.T) {
	t.Parallel()
	run := func(name string, test func(f *followedFile)) {
		bubble.RunSubtest(t, name, func(t *testing.T) { test(beginFollowedFile(t)) })
	}
	var o client.WriteOptions
	run("a rollback stays", func(f *followedFile) {
		f.push("2", deploysSlowly, "1")
		f.must(f.Rollback(f.Context(), followedA, api.RollbackRequest{}, o))
		f.pushReadme()
		f.requireVersions("1", "1")
	})
	run("a cancel outlasts its group", func(f *followedFile) {
		f.push("2", deploysSlowly, "2")
		f.must(f.CancelDeploy(f.Context(), followedA, 2, "", o))
		f.await(api.SyncFailed, api.SyncFailed)
		f.expireGroups()
		require.Contains(f, f.pushReadme().Jobs[1].Detail, "was cancelled")
		f.requireVersions("1", "1")
	})
	run("a failure outlasts its group", func(f *followedFile) {
		f.push("2", failsToDeploy, "2")
		f.await(api.SyncFailed, api.SyncFailed)
		f.failOver()
		f.expireGroups()
		f.push("3", deploysAtOnce, "2")
		f.await(api.SyncSynced, api.SyncSynced)
		f.requireVersions("3", "2")
	})
	run("a removal stays", func(f *followedFile) {
		f.push("2", failsToDeploy, "2")
		f.await(api.SyncFailed, api.SyncFailed)
		f.must(f.RemoveJob(f.Context(), followedB, o))
		f.push("3", deploysAtOnce, "2")
		f.await(api.SyncSynced, api.SyncRemoved)
	})
	run("a hotfix overtakes a waiting commit", func(f *followedFile) {
		f.deployByHand("slow", "1h")
		require.Equal(f, api.RepositoryWaiting, f.push("2", deploysAtOnce, "2").State)
		f.failOver()
		f.deployByHand("hotfix", "0s")
		require.Contains(f, f.pushReadme().Jobs[0].Detail, "waited")
		require.Equal(f, map[api.SyncState]int{api.SyncModified: 2}, f.pushReadme().Sync)
		f.requireVersions("hotfix", "1")
		f.push("3", deploysAtOnce, "2")
		f.await(api.SyncSynced, api.SyncSynced)
		f.requireVersions("3", "2")
	})
	run("a hotfix stops a group", func(f *followedFile) {
		f.push("2", deploysSlowly, "2")
		f.deployByHand("hotfix", "0s")
		require.Contains(f, f.pushReadme().Jobs[1].Detail, "another job of its file")
		f.requireVersions("hotfix", "1")
	})
	for name, b := range map[string]string{"a revert replaces the group": "1", "a fix completes the group": "2"} {
		run(name, func(f *followedFile) {
			f.push("2", deploysSlowly, "2")
			require.Equal(f, api.RepositoryDeployed, f.push("1", deploysAtOnce, b).State)
			f.await(api.SyncSynced, api.SyncSynced)
			f.requireVersions("1", b)
		})
	}
	for name, b := range map[string]string{"a deploy waits for a migration": "1", "a group does too": "2"} {
		run(name, func(f *followedFile) {
			f.push("2", deploysAtOnce+"update: {before: ./migrate}\n", b)
			f.eventually("the migration runs", func() bool {
				j, err := f.Job(f.Context(), followedA+"--before")
				return err == nil && j.Tasks.Running == 1
			})
			got := f.push("3", deploysAtOnce, b)
			require.Equal(f, api.RepositoryWaiting, got.State)
			require.Contains(f, got.Problems[0], "update.before of shop/prod/a is running")
		})
	}
}
