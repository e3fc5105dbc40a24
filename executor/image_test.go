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
	run := &task{definition: d, config: Config{Lifetime: time.Hour}, shared: newShared(t.Context())}
	require.False(t, run.mayLinger())
	run.hasLayer = true
	require.True(t, run.mayLinger())
	run.hasLayer, d.Spec.Isolation = false, api.IsolationShared
	require.True(t, run.mayLinger())
}

func TestImage_DockerContainerRetiresWithItsCopiesOfNameFiles(t *testing.T) {
	d := &api.Definition{Image: &api.ImageConfig{}, Linger: api.Duration(time.Minute)}
	run := &task{definition: d, config: Config{Lifetime: time.Hour}, shared: newShared(t.Context()), hasLayer: true}
	run.createdAt = time.Now().Add(-2 * time.Minute)
	require.True(t, run.mayLinger())
	run.config.InDocker = true
	require.False(t, run.mayLinger())
}

func TestImage_TmpIsInTheSandboxForOutputs(t *testing.T) {
	for pattern, want := range map[string]bool{"tmp/*.xml": true, "{out,tmp}/a": true, "**": false, "tmpl/a": false} {
		require.Equal(t, want, needsTmpInSandbox(&api.Spec{Outputs: []string{pattern}}), pattern)
	}
}
