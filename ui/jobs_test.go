package ui_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

const pendingJob = "web/devel/shop"

// newSiteWithPendingJob has a service whose instances stay pending.
func newSiteWithPendingJob(t *testing.T, instances int) (*site, *client.Client) {
	s := newSite(t, "hush", func(s *site) {
		s.config.Access.Mode, s.config.Access.OIDC.Issuer, s.config.Access.OIDC.ClientID = "open", "", ""
	})
	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	spec := &api.Spec{Job: pendingJob, Kind: api.KindService, Command: "true", Instances: &instances,
		Resources: api.Resources{CPUs: 1000, Memory: 64 * api.MiB}}
	_, err = c.StartDeploy(t.Context(), &api.DeployRequest{Spec: spec}, client.WriteOptions{})
	require.NoError(t, err)
	awaitPending(t, c, instances)
	return s, c
}

func awaitPending(t *testing.T, c *client.Client, n int) {
	require.Eventually(t, func() bool {
		job, err := c.Job(t.Context(), pendingJob)
		return err == nil && job.Tasks.Pending == n
	}, time.Minute, 10*time.Millisecond)
}

func TestJobPage_ListsInstancesAfterManyEndedTasks(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 500)
	for _, instances := range []int{0, 2} {
		_, err := c.ScaleJob(t.Context(), pendingJob, instances, client.WriteOptions{})
		require.NoError(t, err)
		awaitPending(t, c, instances)
	}
	b := s.browse()
	require.Contains(t, b.read(b.Get(host+"/ui/jobs/"+pendingJob)).text, "Instances <small>2</small>")
}

func TestRemove_AuditsItsReason(t *testing.T) {
	t.Parallel()
	s, _ := newSiteWithPendingJob(t, 1)
	b := s.browse()
	unguarded := b.read(b.PostForm(host+"/ui/jobs/"+pendingJob+"/do/remove", nil))
	require.Contains(t, unguarded.text, "nothing was done", "a form without its basis")
	b.submit(host+"/ui/jobs/"+pendingJob+"/do/remove", url.Values{"reason": {"moved to checkout"}})
	require.Contains(t, b.read(b.Get(host+"/ui/audit")).text, "moved to checkout")
}
