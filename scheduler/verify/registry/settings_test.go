package registry

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
)

func TestReservedVariables_AreThoseThatTheExecutorReads(t *testing.T) {
	t.Parallel()
	var read []string
	_, _ = agent.ReadEnvironment(func(name string) string { // only the names matter
		if strings.HasPrefix(name, "MESOS_") || strings.HasPrefix(name, "LIBPROCESS_") {
			read = append(read, name)
		}
		return "1"
	})
	require.ElementsMatch(t, read, executorVariables)
	_, err := imageSettings(nil, v1.Config{Env: []string{"MESOS_NATIVE_JAVA_LIBRARY=/a.so", "LIBPROCESS_IP=::"}})
	require.NoError(t, err)
}

func TestHealthcheck(t *testing.T) {
	t.Parallel()
	require.Nil(t, healthcheck(v1.Config{Healthcheck: &v1.HealthConfig{Test: []string{"NONE"}}}))
	config := v1.Config{Healthcheck: &v1.HealthConfig{
		Test: []string{"CMD-SHELL", "probe $(hostname)"}, Interval: 48 * time.Hour, StartPeriod: time.Minute}}
	require.Equal(t, &api.Health{
		Command:  &api.CommandCheck{Args: []string{"/bin/sh", "-c", "probe $$(hostname)"}},
		Interval: api.Duration(time.Hour), Timeout: api.Duration(30 * time.Second),
		Startup: api.Duration(time.Minute), Failures: 3,
	}, healthcheck(config))
	config.Shell = []string{"bash", "-ec"}
	require.Equal(t, []string{"bash", "-ec", "probe $$(hostname)"}, healthcheck(config).Command.Args)
}

func TestSelectPlatform_PrefersTheLowestVariant(t *testing.T) {
	t.Parallel()
	for variants, want := range map[string]int{"v4,": 1, "v3,v1,": 1, "v4,v2,v3": 1, ",v2": 0} {
		var index v1.IndexManifest
		for i, variant := range strings.Split(variants, ",") {
			index.Manifests = append(index.Manifests, v1.Descriptor{
				Digest:   v1.Hash{Algorithm: "sha256", Hex: fmt.Sprintf("%064d", i)},
				Platform: &v1.Platform{OS: "linux", Architecture: "amd64", Variant: variant},
			})
		}
		text, err := json.Marshal(index)
		require.NoError(t, err)
		digest, err := New(Options{Architecture: "amd64"}).selectPlatform(nil, text)
		require.NoError(t, err)
		require.Equal(t, index.Manifests[want].Digest.String(), digest, variants)
	}
}
