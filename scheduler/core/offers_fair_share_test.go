package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFairShare_AJobThatAlwaysHasWaitingRunsLetsOlderOnesStart(t *testing.T) {
	const busy, nightly = "lab/devel/busy", "ads/devel/nightly"
	t.Parallel()
	c := &fullCluster{cluster: newCluster(t, 1)}
	c.renewsOffers = true
	c.startRuns(busy, 15, 3, onFirst)
	c.startRuns(nightly, 15, 1, onFirst)
	for range 3 {
		require.Zero(t, c.launched(nightly))
		c.submit(StartRuns{Job: busy, Runs: []NewRun{{}}})
		c.finishRun(busy)
		c.pass(minute)
	}
	require.Equal(t, 1, c.launched(nightly))
}
