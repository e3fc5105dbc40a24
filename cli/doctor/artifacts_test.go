package doctor_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	"github.com/perigee-sched/perigee/scheduler/store/journal/journaltest"
)

func TestRun_SaysHowAgentsProvideArtifacts(t *testing.T) {
	t.Parallel()
	p := newInstallation(t, startMesos(t, devcluster.Options{}))
	p.options.Agents = false
	require.Contains(t, p.report(), "ok artifacts: the agents' method is not known yet")
	for _, a := range []*record.Agent{
		{Id: "1", Host: "new"},
		{Id: "2", Host: "fast", ArtifactMethod: record.ArtifactMethod_ARTIFACT_METHOD_OVERLAY},
		{Id: "3", Host: "slow", ArtifactMethod: record.ArtifactMethod_ARTIFACT_METHOD_COPY, NoOverlay: "not root"},
	} {
		j, err := file.Open(p.dir+"/journal", file.Options{})
		require.NoError(t, err)
		journaltest.PutRecord(t, j, record.AgentKey(a.Id), a)
	}
	require.Regexp(t, `ok artifacts: the method of 1 of 3 agents is not known yet .*: new\n`+
		`warning artifacts: 1 of 3 agents use copy instead of the overlay \(not root\): slow → .*as root.*\n`+
		`ok artifacts: 1 of 3 agents use the overlay: fast\n`, p.report())
}
