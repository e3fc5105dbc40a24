package mesos

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

func TestDefinition_OlderExecutorRejectsProcessSettings(t *testing.T) {
	t.Parallel()
	var older struct {
		Job string `json:"job"`
	}
	l, launch := new(launcher), &core.Launch{Spec: &api.Spec{}, Definition: []byte(`{"job":"a/b/c"}`)}
	require.NoError(t, json.Unmarshal(l.taskDefinition(launch), &older))
	launch.Spec.DropCapabilities = []string{"ALL"}
	require.Error(t, json.Unmarshal(l.taskDefinition(launch), &older))
	require.NoError(t, json.Unmarshal(l.taskDefinition(launch), new(api.Definition)))
}
