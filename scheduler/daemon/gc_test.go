package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGCPercent(t *testing.T) {
	t.Parallel()
	for liveMiB, want := range map[uint64]int{0: 100, 600: 100, 1200: 50, 2000: 30, 20_000: 30} {
		require.Equal(t, want, gcPercent(liveMiB<<20), "%d MiB", liveMiB)
	}
}
