package await

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestOutlastFailover_GivesUp(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, err := client.New("http://127.0.0.1:1") // it sends nothing
		require.NoError(t, err)
		for status, want := range map[int]time.Duration{
			http.StatusBadGateway: 2 * time.Minute, http.StatusConflict: 0,
		} {
			start := time.Now()
			require.Error(t, OutlastFailover(t.Context(), c, func() error { return &api.Problem{Status: status} }))
			require.InDelta(t, want, time.Since(start), float64(want/10))
		}
	})
}
