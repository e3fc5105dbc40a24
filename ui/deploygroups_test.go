package ui_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestDeployGroup_LinksOnlyToJobsThatExist(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 1)
	request := &api.DeployGroupRequest{}
	for _, job := range []string{"web/devel/first", "web/devel/second"} {
		request.Specs = append(request.Specs, api.Spec{Job: job, Kind: api.KindService, Command: "true",
			Resources: api.Resources{CPUs: 1000, Memory: 64 * api.MiB}})
	}
	g, err := c.StartGroup(t.Context(), request, client.WriteOptions{})
	require.NoError(t, err)
	b := s.browse()
	page := b.read(b.Get(host + "/ui/deploy-groups/" + g.ID)).text
	require.Contains(t, page, `href="/ui/jobs/web/devel/first"`)
	require.Contains(t, page, "<td>web/devel/second</td>", "it waits for the first, which fits nowhere")
}
