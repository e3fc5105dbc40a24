package sim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSlowMaster plays seeds with tiny windows, and a master that is often busy for seconds.
func TestSlowMaster(t *testing.T) {
	t.Parallel()
	for n := range uint64(*seeds) {
		t.Run(fmt.Sprint(*first+n), func(t *testing.T) {
			t.Parallel()
			opts := Options{Seed: *first + n, Agents: 6, Steps: 1500, SlowMaster: true, PerAgent: (*first+n)%4 == 0}
			if *seeds == 1 && testing.Verbose() {
				opts.Trace = func(line string) { fmt.Println(line) }
			}
			require.NoError(t, Run(opts),
				"replay it with -run TestSlowMaster -v -sim.seeds 1 -sim.first %d", opts.Seed)
		})
	}
}
