package client_test

import (
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// balancedOver returns a client whose requests go to the handlers in turn.
func balancedOver(t *testing.T, handlers ...http.HandlerFunc) *client.Client {
	var requests atomic.Int32
	server := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handlers[int(requests.Add(1)-1)%len(handlers)](w, r)
	}))
	t.Cleanup(server.Close)
	c, err := client.New(server.URL)
	require.NoError(t, err)
	return c
}

func healthy(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{}") }
func behind(w http.ResponseWriter, _ *http.Request)  { w.WriteHeader(http.StatusServiceUnavailable) }
func crashed(http.ResponseWriter, *http.Request)     { panic(http.ErrAbortHandler) }

func frozen(_ http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

func TestRead_TriesAnotherScheduler(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		began := time.Now()
		_, err := balancedOver(t, crashed, behind, frozen, healthy).Job(t.Context(), "web/prod/shop")
		require.NoError(t, err)
		require.Less(t, time.Since(began), 15*time.Second)
		require.Error(t, balancedOver(t, behind, healthy).Ready(t.Context()), "readiness is about one scheduler")
	})
}

func TestRequests_GiveUpOnAFrozenScheduler(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, err := balancedOver(t, frozen).Job(t.Context(), "web/prod/shop")
		require.ErrorContains(t, err, "no response within")
		_, err = balancedOver(t, frozen, healthy).PauseJob(t.Context(), "web/prod/shop", "", client.WriteOptions{})
		require.NoError(t, err)
		_, err = balancedOver(t, func(w http.ResponseWriter, r *http.Request) {
			http.NewResponseController(w).Flush()
			frozen(w, r)
		}).Job(t.Context(), "web/prod/shop")
		require.ErrorContains(t, err, "read the response")
	})
}

func TestLongPoll_IsNotCutShort(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := balancedOver(t, func(w http.ResponseWriter, r *http.Request) {
			<-time.After(4 * time.Minute)
			healthy(w, r)
		})
		_, err := c.AwaitDeploy(t.Context(), "web/prod/shop", 1, 4*time.Minute)
		require.NoError(t, err)
	})
}
