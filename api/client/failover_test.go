package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestSeveralSchedulers_UsesOneThatResponds(t *testing.T) {
	t.Parallel()
	scheduler := func(name string) *httptest.Server {
		s := httptest.NewServer(http.StripPrefix("/"+name, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			if r.Header.Get("Authorization") != "Bearer t" || r.Method == http.MethodPost && len(body) == 0 {
				w.WriteHeader(http.StatusBadRequest)
			}
			_, _ = io.WriteString(w, `{"id": "`+name+`"}`)
		})))
		t.Cleanup(s.Close)
		return s
	}
	a, b, c := scheduler("a"), scheduler("b"), scheduler("c")
	a.Close()
	cluster, err := client.New(a.URL+"/a,"+b.URL+"/b, "+c.URL+"/c/", client.WithToken("t"))
	require.NoError(t, err)
	require.Equal(t, a.URL+"/a", cluster.Base())

	created, err := cluster.CreateToken(t.Context(), api.TokenRequest{Team: "web"}, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, "b", created.ID)
	b.Close()
	caller, err := cluster.Caller(t.Context())
	require.NoError(t, err)
	require.Equal(t, "c", caller.ID)
	c.Close()
	_, err = cluster.Caller(t.Context())
	require.ErrorContains(t, err, "connection refused")
}
