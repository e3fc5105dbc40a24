package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

func TestPullImage_MissingOrPrivate(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	w := begin(t)
	for _, r := range []*registrytest.Registry{registrytest.Start(t), registrytest.Start(t, registrytest.WithLogin)} {
		var a response
		w.eventually("the agent is known to run images", func() bool {
			a = w.do("POST", "/v1/agents/host-1/images", fmt.Sprintf(`{"image":%q}`, r.Address+"/none:1"))
			return a.status != http.StatusNotFound && a.status != http.StatusConflict
		})
		p := a.problem(http.StatusUnprocessableEntity)
		require.Equal(t, "the image cannot be pulled", p.Detail)
		require.Equal(t, "body.image", p.Errors[0].Location)
	}
}
