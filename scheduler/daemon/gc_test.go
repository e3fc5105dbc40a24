package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGCPercent(t *testing.T) {
	t.Parallel()
	for liveMiB, want := range map[uint64]int{0: 100, 512: 100, 1024: 50, 2048: 25, 20_000: 25} {
		require.Equal(t, want, gcPercent(liveMiB<<20), "%d MiB", liveMiB)
	}
}
