package ui_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestProduction_IsConfirmedByTheSetting(t *testing.T) {
	t.Parallel()
	s, c := newOpenSite(t, func(s *site) { s.config.Stages.Production = "live" })
	b := s.browse()
	for job, want := range map[string]bool{"web/live/shop": true, "web/product/shop": false, "web/qa/prod": false} {
		spec := &api.Spec{Job: job, Kind: api.KindBatch, Command: "true",
			Resources: api.Resources{CPUs: 0.1, Memory: 64 * api.MiB}}
		_, err := c.PutJob(t.Context(), spec, client.PutOptions{})
		require.NoError(t, err)
		for _, path := range []string{"/ui/jobs/" + job + "/do/remove", "/ui/jobs/do/pause?job=" + job} {
			require.Equal(t, want, strings.Contains(b.open(path).text, `name="confirm"`), path)
		}
	}
}
