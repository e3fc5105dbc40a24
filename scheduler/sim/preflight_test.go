package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Few ordinary seeds stop a task first for a new image.
func TestStopFirst_WaitsForTheRegistry(t *testing.T) {
	features := []Feature{"services", withImages, "stop-first", "lulls", "scheduler-faults"}
	for seed := uint64(1); seed <= 3; seed++ {
		require.NoError(t, Run(Options{Seed: seed, Agents: 5, Steps: 1500, Features: features}))
	}
}
