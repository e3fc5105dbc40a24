package placement

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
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

func TestSizes_OverflowLosesAndDelaysNoRun(t *testing.T) {
	t.Parallel()
	const sizes = 4 * maxOrderedSizes
	c := newCluster(t, 1)
	enqueue := func(requests Amounts) *attempt {
		cl := c.classes[0].AcquireSize(requests)
		run := &attempt{cl: cl, rec: &record.Task{Job: cl.Job, State: record.TaskState_TASK_STATE_PENDING}}
		c.Track(run)
		c.Enqueue(run)
		return run
	}
	offer := func(cpus int64) (launched Task) {
		c.ids++
		id := fmt.Sprint(c.ids)
		c.Begin(int64(c.ids))
		c.AddOffers([]Offer{{ID: id, Agent: id, Host: id, Free: Amounts{CPUs: cpus, Memory: 1e9}}})
		c.Pass(func(run Task, at Place) {
			require.Nil(t, launched)
			launched = run
			c.launch(run, at)
		})
		return launched
	}
	c.classes[0].reuses = false
	var large []*attempt
	for i := range int64(sizes) {
		large = append(large, enqueue(Amounts{CPUs: 3000, Memory: 5_000_000 - i}))
	}
	small := enqueue(Amounts{CPUs: 500, Memory: 1000})
	require.Equal(t, maxOrderedSizes, c.NumLanes())
	require.Same(t, small, offer(1000))
	for i := 1; i < sizes; i += 2 {
		c.end(large[i])
	}
	for i := 0; i < sizes; i += 2 {
		require.Same(t, large[i], offer(4000), "in the order of their arrival")
	}
	require.Zero(t, c.NumLanes())
	require.Empty(t, c.sizeGroups)
	require.Empty(t, c.overflowing)
}
