package registry_test

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

func TestResolve_FromAnInsecureRegistry(t *testing.T) {
	t.Parallel()
	const image = "registry:5000/site:1"
	r := registrytest.Start(t)
	r.Push("site:1", app)
	toRegistry := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, r.Address)
	}}
	c := registry.New(registry.Options{Transport: toRegistry, Insecure: registry.Insecure{"registry:5000"}})
	require.Contains(t, rejection(t, c, "registry:5001/site:1").Message, "add it to images.insecure_registries")

	pinned, config := resolve(t, c, image)
	require.Equal(t, "is in a plain HTTP registry", config.NotForMesos)
	repository, err := c.Repository(pinned, registry.Login{}, registry.Pull)
	require.NoError(t, err)
	_, err = repository.Manifest(t.Context(), api.ImageDigest(pinned))
	require.NoError(t, err, "the mirror reads it too")
}
