package ui_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestActions_ShowTheWarningsOfTheAPI(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush", func(s *site) {
		s.config.Access.Mode, s.config.Access.OIDC.Issuer, s.config.Access.OIDC.ClientID = "open", "", ""
	})
	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	spec, err := api.DecodeSpec([]byte(`{"job": "web/devel/shop", "kind": "service", "command": "true",
		"resources": {"cpus": 0.1, "memory": "64MiB"}, "autoscale": {"min": 1, "max": 4, "cpu": "70%"}}`))
	require.NoError(t, err)
	deploy, err := c.StartDeploy(t.Context(), &api.DeployRequest{Spec: spec}, client.WriteOptions{})
	require.NoError(t, err)
	_, err = c.CancelDeploy(t.Context(), spec.Job, deploy.Number, "", client.WriteOptions{})
	require.NoError(t, err)

	b := s.browse()
	text := b.submit(host+"/ui/jobs/web/devel/shop/do/scale", url.Values{"instances": {"2"}}).text
	require.Regexp(t, "Scaled web/devel/shop from . to 2 instances", text)
	require.Equal(t, 1, strings.Count(text, "Warning: this overrides autoscaling for "))
}
