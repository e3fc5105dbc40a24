package client

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// A script's empty $STAGE must not select the secret that all stages share.
func TestSecretPath_RejectsEmptyParts(t *testing.T) {
	for _, name := range []string{"shop//database", "/database", "shop/", "shop/prod/"} {
		_, _, err := secretPath(name)
		require.ErrorContains(t, err, "is not the name of a secret", name)
	}
}

func TestPools_AreNamedInFull(t *testing.T) {
	paths := make(chan string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		paths <- r.URL.Path
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte("{}"))
	}))
	defer server.Close()
	c, err := New(server.URL)
	require.NoError(t, err)
	_, err = c.SetPool(t.Context(), "shop/db#2", api.PoolRequest{}, WriteOptions{})
	require.NoError(t, err)
	_, err = c.RemovePool(t.Context(), "shop/db#2", WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, []string{"/v1/pools/shop/db#2", "/v1/pools/shop/db#2"}, []string{<-paths, <-paths})
}
