package placement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// After a launch has failed, Mesos offers its resources again before it reports the task as lost.
func TestPreempt_SparesAnAgentThatIsTooSmall(t *testing.T) {
	t.Parallel()
	p := New(nil)
	total := Amounts{CPUs: 4000, Memory: 1e9, Disk: 1e9}
	p.SyncAgents([]Agent{{ID: "own", Host: "own", Active: true, Total: total}})
	p.AddOffers([]Offer{{ID: "first", Agent: "own", Host: "own", Free: total}})
	launchToStop(t, p, `"resources":{"cpus":3}`, `"resources":{"cpus":3}`)
	p.AddOffers([]Offer{{ID: "again", Agent: "own", Host: "own", Free: Amounts{CPUs: 3000, Memory: 1e8, Disk: 1e8}}})

	preempts := func(cpus float64) bool {
		size := api.Resources{CPUs: cpus}
		spec := (&api.Spec{Job: "web/prod/shop", Kind: api.KindBatch, Resources: size}).WithDefaults()
		req, err := ParseRequirements(&spec)
		require.NoError(t, err)
		cl := NewClass(req, Runtime{}, 1, Amounts{}, NewSiblings())
		cl.Production = true
		return p.Preempt(cl, 0, func(Task, []Task) bool { return true }) != nil
	}
	require.True(t, preempts(4))
	require.False(t, preempts(5))
}
