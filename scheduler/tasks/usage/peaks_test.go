package usage

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFloat16_RoundsUpByAThousandthAtMost(t *testing.T) {
	t.Parallel()
	for f := float32(0.0001); f < 200<<40; f *= 1.07 {
		require.GreaterOrEqual(t, roundUp(f).value(), f)
		require.InEpsilon(t, f, roundUp(f).value(), 0.001)
	}
	for _, exact := range []float32{-1, 0, 0.5, 300 << 20} {
		require.Equal(t, exact, roundUp(exact).value())
	}
	require.Greater(t, roundUp(1e30).value(), float32(255<<40), "saturates")
	require.Less(t, roundUp(1e-30).value(), float32(0.0001))
}
