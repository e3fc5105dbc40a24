package mesos

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"
)

func TestProbe_WaitsForASlowMasterUntilItsTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c cluster
		m := c.start(t, "m1:5050")
		m.respond = func(*scheduler.Call) (int, string) {
			select {
			case <-time.After(20 * time.Second):
			case <-m.done:
			}
			return http.StatusAccepted, ""
		}
		o := testOptions()
		o.dial, o.CallTimeout = c.dial, 5*time.Second
		_, err := New(o).Probe(t.Context(), Probe{Command: "true", Timeout: 30 * time.Second})
		require.NoError(t, err)
		_, err = New(o).Probe(t.Context(), Probe{Command: "true", Timeout: 10 * time.Second})
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}
