package placement

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestExplain_NamesTheRoleOfAReservedAgent(t *testing.T) {
	f := newFarm(t, 0)
	f.SyncAgents([]Agent{{ID: "a0", Host: "edge", Active: true, OtherRole: "slave_public"}})
	summary := f.Explain(f.class("web/prod/proxy", api.KindBatch, 1, 4), "").Summary
	require.Contains(t, summary, "edge is reserved for the role slave_public")
	require.NotContains(t, summary, "view_roles")
}

// diagnoseSpec returns why no agent takes the task of a spec.
func (f *farm) diagnoseSpec(spec api.Spec) api.Diagnosis {
	spec.Job, spec.Kind = "ml/prod/train", api.KindBatch
	req, err := ParseRequirements(&spec)
	require.NoError(f.t, err)
	return f.Explain(NewClass(req, Runtime{}, 1, Amounts{}, NewSiblings()), "").Diagnosis
}

func TestExplain_DoesNotBlameTheSizeOfAgentsIfGPUsAreOff(t *testing.T) {
	f := newFarm(t, 0)
	f.SyncAgents([]Agent{{ID: "a0", Host: "gpu", Active: true, Barred: BarredGPUs, Total: Amounts{CPUs: 4000}}})
	d := f.diagnoseSpec(api.Spec{Resources: api.Resources{CPUs: 1, GPUs: 1}})
	require.Equal(t, "No agent offers GPUs to Perigee.", d.Cause)
	require.Contains(t, d.NextStep, "mesos.gpus")
}

func TestExplain_DoesNotQuoteALongConstraintInTheCause(t *testing.T) {
	hosts := strings.Repeat("node-17.example.com, ", 40) + "last"
	d := newFarm(t, 2).diagnoseSpec(api.Spec{Constraints: []string{"host in (" + hosts + ")"}})
	require.Equal(t, "No agent meets all of the job's constraints.", d.Cause)
}
