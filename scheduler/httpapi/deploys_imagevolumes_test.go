package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

func TestImage_WithAVolumeOverTheSandboxNeverRunsWithDocker(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "docker-registry")
	w, r := begin(t), registrytest.Start(t)
	image, digest := r.Push("site:1", registrytest.Image{Entrypoint: []string{"/bin/app"}, Volumes: []string{"/mnt"}})
	image += "@" + digest
	require.Contains(t, fmt.Sprint(w.deploy("web/prod/new", inImage(image, "")).Warnings), "cannot run with Docker")
	require.Equal(t, []api.Containerizer{api.ContainerizerMesos},
		api.ParseImageConfig(w.engine.View().Deploy("web/prod/new", 1).Image).Containerizers)

	// Released versions stored no volumes.
	old, err := admit.Expand(specOf(shop, inImage(image, "")), admit.Lookups{"": {Image: []byte(`{"command":["x"]}`)}})
	require.NoError(t, err)
	w.execute(core.Request{Op: core.PutJob{Job: old}})
	p := w.do("PUT", "/v1/jobs/"+shop, inImage(image, `,"containerizer":"docker"`)).
		problem(http.StatusUnprocessableEntity)
	require.Contains(t, p.Detail, "has VOLUME /mnt, which would hide files in /mnt/mesos")
}
