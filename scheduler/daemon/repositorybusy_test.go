package daemon_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
)

// A commit waits for the deploys of others, replaces the repository's own, and does not repeat what was cancelled.
func TestRepositories_AndDeploysInProgress(t *testing.T) {
	bubble.Run(t, testRepositories_AndDeploysInProgress)
}
func testRepositories_AndDeploysInProgress(t *testing.T) {
	s, r := beginGroupWithTaskTime(t, 0, 0), gittest.New(t)
	const slow = "ready: {after: 1h}\n"
	r.Commit("Begin", map[string]string{"a.yaml": serviceFile("shop/prod/a", "1") + slow})
	p := s.start(withRepositories(t, "shop: {url: '"+r.URL()+"', every: 24h, teams: [shop]}\n"))
	require.Equal(t, api.RepositoryDeployed, p.checkRepository("shop").State)
	r.Commit("Mend", map[string]string{"a.yaml": serviceFile("shop/prod/a", "2") + slow})
	require.Equal(t, api.RepositoryDeployed, p.checkRepository("shop").State)
	d, err := p.Deploy(t.Context(), "shop/prod/a", 1)
	require.NoError(t, err)
	require.Equal(t, api.DeploySuperseded, d.State)

	_, err = p.StartDeploy(t.Context(), &api.DeployRequest{Replace: true, Spec: specOf(t, "shop/prod/a",
		`{"kind":"service","command":"./by-hand","resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":"1h"}}`)},
		client.WriteOptions{})
	require.NoError(t, err)
	both := serviceFile("shop/prod/b", "1") + slow + "---\n" + serviceFile("shop/prod/c", "1") + slow
	r.Commit("Go on", map[string]string{"a.yaml": serviceFile("shop/prod/a", "3"), "both.yaml": both})
	repoStatus := p.checkRepository("shop")
	require.Equal(t, api.RepositoryWaiting, repoStatus.State)
	require.Contains(t, repoStatus.Problems[0], "deploy 3 of shop/prod/a is in progress")
	require.Equal(t, "./by-hand", p.command("shop/prod/a"))
	require.Equal(t, "./run 1", p.command("shop/prod/b"), "other files do not wait")

	_, err = p.CancelDeploy(t.Context(), "shop/prod/a", 3, "", client.WriteOptions{})
	require.NoError(t, err)
	p.eventually("the deploy by hand is over, and the commit is deployed", func() bool {
		return p.checkRepository("shop").State == api.RepositoryDeployed && p.command("shop/prod/a") == "./run 3"
	})
	group := func() string { return p.checkRepository("shop").Jobs[1].Group }
	first := group()
	_, err = p.CancelGroup(t.Context(), first, "", client.WriteOptions{})
	require.NoError(t, err)
	p.eventually("the group is undone", func() bool {
		g, err := p.Group(t.Context(), first)
		return err == nil && g.State.Over()
	})
	require.Equal(t, first, group(), "the same commit is not deployed again")
	r.Commit("Say more", map[string]string{"readme.md": "hello"})
	require.Equal(t, first, group(), "nor is it with the next one")
}
