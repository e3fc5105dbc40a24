package executor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// An executor has no overlay if it is not root, or if the agent's file system cannot be a layer.
func TestImage_WithoutAnOverlayEndsTheContainer(t *testing.T) {
	d := &api.Definition{Image: &api.ImageConfig{}, Linger: api.Duration(time.Minute)}
	run := &task{definition: d, shared: &shared{container: new(containerSetup), retireAt: time.Now().Add(time.Hour)}}
	require.False(t, run.mayLinger())
	run.hasLayer = true
	require.True(t, run.mayLinger())
	run.hasLayer, d.Spec.Isolation = false, api.IsolationShared
	require.True(t, run.mayLinger())
}
