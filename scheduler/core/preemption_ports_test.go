package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// allPorts takes the 1,000 ports of the first agent.
const allPorts = onFirst + "," + tenPorts + `,"instances":100`

func TestPreempt_ForPorts(t *testing.T) {
	t.Parallel()
	for name, fields := range map[string]string{
		"service":   onFirst,
		"per-agent": onFirst + `,"per_agent":true`,
		"volume":    onFirst + "," + withData,
	} {
		t.Run(name, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(toy, 0.01, allPorts))
			c.run(60)
			require.Len(t, c.ready(toy), 100)
			c.must(c.service(frontend, 1, fields, `"ports":["http"]`))
			require.Empty(t, c.ready(frontend))
			c.run(70)
			require.Len(t, c.ready(frontend), 1)
			c.run(300)
			require.Len(t, c.ready(toy), 99)
		})
	}
}

func TestReservations_KeepAFixedPortThatIsTheAgentsLast(t *testing.T) {
	c := parallelCluster(t, 1)
	c.must(c.service(database, 1, withData, fixedPort, onFirst))
	c.must(PauseJob{Job: database})
	c.must(c.service(toy, 0.01, allPorts))
	c.run(60)
	require.Len(t, c.ready(toy), 99)
	require.Contains(t, c.core.Observe().Pending[toy][0].Summary, "max available is 9")
	c.must(ResumeJob{Job: database})
	require.Len(t, c.ready(database), 1)
}

func TestReservations_KeepAFixedPortInQuarantine(t *testing.T) {
	t.Parallel()
	for name, fields := range map[string]string{"fixed": onFirst + "," + fixedPort, "assigned": allPorts} {
		t.Run(name, func(t *testing.T) {
			c, owner := parallelCluster(t, 1), Owner{api.QuarantineJob, database}
			c.must(c.service(database, 1, withData, fixedPort, onFirst))
			c.must(PauseJob{Job: database})
			c.must(Quarantine{Owner: owner, Reason: "a test"})
			c.failOver()
			c.must(c.service(frontend, 0.01, fields))
			c.run(60)
			require.Len(t, c.core.Observe().Pending[frontend], 1)
			c.must(ReleaseQuarantine{owner})
			c.failOver()
			c.must(ResumeJob{Job: database})
			require.Len(t, c.ready(database), 1)
		})
	}
}

func TestKeptPorts_OutlastAFailover(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"fixed port", "checked port"} {
		t.Run(name, func(t *testing.T) {
			c, port := parallelCluster(t, 1), rivalries[name][0]
			c.must(c.service(database, 1, port, onFirst))
			c.must(c.service(replica, 1, port, onFirst))
			c.must(PauseJob{Job: database})
			c.failOver()
			c.run(20)
			require.Empty(t, c.runningTasks(replica))
			c.must(ResumeJob{Job: database})
			require.Len(t, c.runningTasks(database), 1)
			c.must(ScaleJob{Job: database})
			require.Len(t, c.runningTasks(replica), 1)
		})
	}
}
