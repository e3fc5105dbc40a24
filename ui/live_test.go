package ui_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// Otherwise the scheduler waits for the stream until its grace period is over, and then cuts it off.
func TestLive_EndsItsStreamsWhenTheSchedulerStops(t *testing.T) {
	t.Parallel()
	s, _ := newOpenSite(t)
	resp, err := http.Get("http://" + s.at + "/ui/live?at=/ui")
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
	s.stop()
	_, err = io.ReadAll(resp.Body)
	require.NoError(t, err)
}
