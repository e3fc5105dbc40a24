package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/mesos"
)

func TestSampleAgents_OneOfEachConfigurationThatTakesTasks(t *testing.T) {
	t.Parallel()
	agents := []api.Agent{
		{Host: "a-full", Used: api.Resources{Memory: api.GiB}}, {Host: "a-held", Hold: &api.AgentHold{}},
		{Host: "a-idle"}, {Host: "b-barred", Barred: "it is draining"}, {Host: "b-idle"},
	}
	var support []mesos.ImageSupport
	for _, a := range agents {
		support = append(support, mesos.ImageSupport{Host: a.Host, Configuration: a.Host[:1]})
	}
	counts := map[string]int{}
	for _, s := range sampleAgents(append(agents, api.Agent{Host: "disconnected"}), support) {
		counts[s.Host] = s.count
	}
	require.Equal(t, map[string]int{"a-idle": 2, "b-idle": 1}, counts)
}

func TestProbes_NeedAScheduler(t *testing.T) {
	t.Parallel()
	found := (&doctor{Options: Options{Probe: &ProbeOptions{}}}).checkProbes(t.Context())
	require.Equal(t, Failed, worstStatus(found))
	require.Contains(t, found[0].Advice, "start the scheduler")
}

func TestRoundSize(t *testing.T) {
	t.Parallel()
	require.Equal(t, "16GiB 900MiB", fmt.Sprint(roundSize(16788484*api.KiB), roundSize(900*api.MiB+4096)))
}

func TestProbes_NeedTheMastersListOfAgents(t *testing.T) {
	t.Parallel()
	found := (&prober{doctor: &doctor{}}).probeCluster(t.Context())
	require.Equal(t, Failed, worstStatus(found))
	require.Contains(t, found[0].Advice, "mesos.master")
}
