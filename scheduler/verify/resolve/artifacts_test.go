package resolve

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// hangingTransport is a network whose hosts never respond.
type hangingTransport struct{ requests chan struct{} }

func (s hangingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests <- struct{}{}
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// However many stores do not respond, a rollback is rejected in time, and only a few requests run concurrently.
func TestUnresponsiveStores(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		requested := make(chan struct{}, 100)
		artifacts := make([]api.Artifact, 30)
		for i := range artifacts {
			artifacts[i].URI = "https://store.example.com/a"
		}
		over := make(chan struct{})
		var warnings []string
		go func() {
			defer close(over)
			_, warnings = newArtifactChecker(hangingTransport{requested}).findMissing(t.Context(), artifacts, 7, nil)
		}()
		synctest.Wait()
		require.Len(t, requested, maxChecks)
		<-over
		require.Equal(t, checksTimeout, time.Since(began))
		require.Len(t, warnings, 30)
		require.Contains(t, warnings[0],
			"artifact https://store.example.com/a cannot be checked: its store did not respond in 5s")
	})
}
