package daemon

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
)

func TestRouteCheck_NeedsAnAppOfTheJobsOwn(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ mode, apps, id, want string }{
		{"open", "", "", ""},
		{"token", "", "", "set the label marathon.id"},
		{"token", "", "/shop", "put /shop=shop/prod first in marathon.apps"},
		{"token", "/shop=shop/prod", "/shop/web", ""},
		{"open", "/shop=shop/prod", "/bank", "does not own app /bank"},
	} {
		server := &config.Server{Access: config.Access{Mode: c.mode}, Marathon: config.Marathon{Apps: c.apps}}
		warnings := PolicyOf(server).LabelWarnings(&api.Spec{Job: "shop/prod/web", Kind: api.KindService,
			Labels: map[string]string{"marathon.id": c.id, "traefik.enable": "true"}})
		require.Equal(t, c.want == "", len(warnings) == 0, c)
		require.Contains(t, strings.Join(warnings, ""), c.want)
	}
}
