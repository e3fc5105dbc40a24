package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/mesos"
)

func TestImages_NamesAgentsWithoutCpuset(t *testing.T) {
	agents := []mesos.ImageSupport{{Host: "a", LacksCpuset: true}, {Host: "b", LacksCpuset: true}, {Host: "c"}}
	agents[1].Mesos.Run, agents[2].Mesos.Run = true, true
	require.Regexp(t, "JVM .* on b$", checkCpuset(agents)[0].Message)
}
