package services

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

func TestEnvTemplates_OnAnAgentThatMatchesAPattern(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("old")
	w.Must("deploy", w.JobFile("old", `job: JOB
kind: service
command: echo "$INSTANCE_NO $RACK $ADDRESS $PORT"; exec sleep 1000
ports: [http]
env_templates:
  INSTANCE_NO: $(PERIGEE_INSTANCE+1)
  RACK: $(agent.rack)$(agent.missing)
  ADDRESS: $(PERIGEE_HOST):$(PORT)
  PORT: $(date)
constraints: ['rack =~ "r[23]"', 'rack !~ "r|r3"']
ready: {after: 0s}
resources: {cpus: 0.05, memory: 32MiB}
`))
	w.Await(job, "it has written its variables", func() bool { return w.CLI("logs", job+"/0").Stdout != "" })
	require.Equal(t, "1 r2 "+w.AddressesOf(job, "http")[0]+" $(date)\n", w.Must("logs", job+"/0"))
}
