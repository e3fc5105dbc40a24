package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/mesos"
)

func TestUpgrade_NamesJobsInImages(t *testing.T) {
	d := &doctor{Options: Options{Config: new(config.Server)}, specs: []*api.Spec{
		{Job: "a/b/plain", Kind: api.KindService, Command: "true"},
		{Job: "a/b/shell", Kind: api.KindService, Image: "app", Command: "true"},
		{Job: "a/b/init", Kind: api.KindBatch, Image: "app", Init: true},
		{Job: "a/b/workdir", Kind: api.KindBatch, Image: "app", Workdir: "."},
	}}
	var report string
	for _, f := range d.checkUpgrade(t.Context()) {
		report += f.Message + "\n"
	}
	require.Regexp(t, "VOLUME: a/b/shell, a/b/init, a/b/workdir\n.*PID 1.*: a/b/workdir\n.*WORKDIR.*: a/b/init\n"+
		".*named after the task: a/b/shell\n.*/tmp.*: a/b/shell, a/b/init, a/b/workdir\n", report)
}

func TestImages_NamesAgentsWithoutCpuset(t *testing.T) {
	agents := []mesos.ImageSupport{{Host: "a", LacksCpuset: true}, {Host: "b", LacksCpuset: true}, {Host: "c"}}
	agents[1].Mesos.Run, agents[2].Mesos.Run = true, true
	require.Regexp(t, "JVM .* on b$", checkCpuset(agents)[0].Message)
}
