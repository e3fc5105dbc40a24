package placement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestSizes_ReuseOnlyContainersWithTheRightLimits(t *testing.T) {
	t.Parallel()
	spec := api.Spec{Job: "a/b/c", Kind: api.KindBatch, Resources: api.Resources{CPUs: 1, Memory: api.GiB}}
	req, err := ParseRequirements(new(spec.WithDefaults()))
	require.NoError(t, err)
	cl := NewClass(req, Runtime{}, 1, Amounts{}, NewSiblings())
	inMesos := &idleExecutor{Executor: &Executor{}, class: cl}
	inDocker := &idleExecutor{Executor: &Executor{maxMemory: cl.requests.Memory}, class: cl}
	for size, want := range map[api.Resources][2]bool{
		{CPUs: 1, Memory: api.MiB}:                {true, true},
		{CPUs: 1, Memory: 2 * api.GiB}:            {true, false},
		{CPUs: 2, Memory: api.GiB}:                {true, false},
		{CPUs: 0.5, Memory: api.GiB}:              {true, false},
		{CPUs: 1, Memory: api.GiB, Disk: api.GiB}: {false, false},
		{CPUs: 1, Memory: api.GiB, GPUs: 1}:       {false, false},
	} {
		next := cl.AcquireSize(AmountsOf(size))
		require.Equal(t, want, [2]bool{inMesos.canResize(next), inDocker.canResize(next)}, "%+v", size)
	}
}
