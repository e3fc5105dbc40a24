package libprocess

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseDuration(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]time.Duration{
		"20secs": 20 * time.Second, "15mins": 15 * time.Minute, "1.5hrs": 90 * time.Minute,
		"200ms": 200 * time.Millisecond,
		"0ns":   0, "10us": 10 * time.Microsecond, "2weeks": 14 * 24 * time.Hour, "1days": 24 * time.Hour,
	} {
		got, err := ParseDuration(in)
		require.NoError(t, err)
		require.Equal(t, want, got, in)
	}
	for _, in := range []string{"", "20", "secs", "-1secs", "NaNsecs", "1e99weeks", "5s"} {
		_, err := ParseDuration(in)
		require.Error(t, err, in)
	}
}
