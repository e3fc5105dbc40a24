package executor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReadConfig_GivesUpOnAStalledDownloadAfter30Seconds(t *testing.T) {
	t.Parallel()
	c, _ := ReadConfig(func(string) string { return "" }, nil) // the error is about the agent's variables
	require.Equal(t, 30*time.Second, c.FetchIdle)
}
