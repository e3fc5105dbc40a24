package docker

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
)

func TestRestrict_ServesUserDefinedNetworks(t *testing.T) {
	engine := dockertest.New(t)
	handler := Bridge{netip.MustParsePrefix(engine.IP() + "/24")}.Restrict(http.NotFoundHandler())
	status := func() int {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr = "198.18.200.2:1234"
		handler.ServeHTTP(w, r)
		return w.Code
	}
	require.Equal(t, http.StatusForbidden, status())
	_, err := engine.Docker("network", "create", "--subnet=198.18.200.0/24", "backend")
	require.NoError(t, err)
	require.Equal(t, http.StatusNotFound, status())
	_, err = engine.Docker("network", "rm", "backend")
	require.NoError(t, err)
}
