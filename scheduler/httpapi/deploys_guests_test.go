package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/store/journal/memory"
)

func TestGuests_NeedExecutorsThatRunAsRoot(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	image, _ := registrytest.Start(t).Push("proxy:1", registrytest.Image{Entrypoint: []string{"/bin/proxy"}})
	root := beginWithConfig(t, new(memory.Storage), core.Config{Policy: admit.Policy{ExecutorUser: "root"}})
	nobody := beginWithConfig(t, new(memory.Storage), core.Config{Policy: admit.Policy{ExecutorUser: "nobody"}})
	const reason = "needs executors that run as root, but mesos.user is nobody: remove the image, or ask an operator"
	for name, field := range map[string]string{"proxy": "sidecars", "hook": "after"} {
		job, spec := "web/prod/"+name, site(fmt.Sprintf(`%q:[{"name":"a","image":%q,"command":"x"}]`, field, image))
		require.Equal(t, field+"[0].image: "+reason, nobody.plan(job, spec).Blocked)
		p := nobody.do("PUT", "/v1/jobs/"+job, spec).problem(http.StatusUnprocessableEntity)
		require.Len(t, p.Errors, 1)
		require.Equal(t, "body."+field+"[0].image", p.Errors[0].Location)
		require.Equal(t, reason, p.Errors[0].Message)

		require.Empty(t, root.plan(job, spec).Blocked)
		require.True(t, root.put(job, spec).Changed)
	}
	require.True(t, nobody.put(shop, inImage(image, `,"sidecars":[{"name":"a","command":"x"}]`)).Changed,
		"only the job has an image")
}
