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

func TestDefinition_OlderExecutorRejectsNewChecks(t *testing.T) {
	t.Parallel()
	var older struct {
		Host string `json:"host"`
	}
	definition := func(s api.Spec) []byte {
		return new(launcher).taskDefinition(&core.Launch{Spec: &s, Definition: []byte(`{"host":"a1"}`)})
	}
	named := &api.TCPCheck{Port: "http"}
	require.NoError(t, json.Unmarshal(definition(api.Spec{Health: &api.Health{TCP: named}}), &older))
	for _, s := range []api.Spec{
		{Ready: &api.Ready{TCP: named}},
		{Health: &api.Health{TCP: &api.TCPCheck{Port: "8081"}}},
		{Sidecars: []api.Sidecar{{Health: &api.Health{GRPC: &api.GRPCCheck{Port: "http"}}}}},
	} {
		require.Error(t, json.Unmarshal(definition(s), &older))
		require.NoError(t, json.Unmarshal(definition(s), new(api.Definition)))
	}
}
