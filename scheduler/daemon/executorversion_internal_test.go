package daemon

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExecutorOfAnotherVersion(t *testing.T) {
	t.Parallel()
	built := func(module, version string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: module, Version: version}}
	}
	scheduler := built("perigee", "v1.2.0")
	require.True(t, isOtherVersion(scheduler, built("perigee", "v1.1.0")))
	require.False(t, isOtherVersion(scheduler, scheduler))
	require.False(t, isOtherVersion(scheduler, built("perigee", "(devel)")), "built without Git")
	require.False(t, isOtherVersion(scheduler, built("wrapper", "v1.1.0")))
	require.False(t, isOtherVersion(scheduler, nil), "no Go program")
}
