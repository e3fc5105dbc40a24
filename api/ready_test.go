package api_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func decodeChecked(fields string) (*api.Spec, error) {
	return api.DecodeSpec([]byte(`{"job":"a/b/c","kind":"service","command":"x",
"resources":{"cpus":1,"memory":"64MiB"},` + fields + `}`))
}

func TestReady_RejectsInvalidChecks(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{`"ready":{"interval":"1s"}`, "ready: has the settings of a check, but no check"},
		{`"ready":{"tcp":{"port":1},"grpc":{"port":1}}`, "ready: has 2 checks"},
		{`"ready":{"tcp":{"port":65536}}`, "ready.tcp.port: is 65536"},
		{`"health":{"grpc":{"port":0}}`, "health.grpc.port: is 0"},
		{`"ready":{"grpc":{"port":"rpc"}}`, "ready.grpc.port: needs a port"},
		{`"ready":{"grpc":{"port":"p"}},"ports":{"p":{"protocol":"udp"}}`, "ready.grpc.port: needs a TCP port"},
		{`"ready":{"http":{"port":80,"fail_at_once":[500]}}`, "never ends a task"},
		{`"ready":{"command":"true","failures":0}`, "ready.failures: must be more than 0"},
		{`"ready":{"image":true}`, "the job has no image"},
	} {
		_, err := decodeChecked(c[0])
		require.ErrorContains(t, err, c[1])
	}
}

func TestReady_Defaults(t *testing.T) {
	t.Parallel()
	s, err := decodeChecked(`"ready":{"http":{"port":8081}}`)
	require.NoError(t, err)
	want := &api.Ready{Successes: 1, After: new(api.Duration(0)), Failures: 3,
		HTTP:     &api.HTTPCheck{Port: "8081", Path: "/healthz", Scheme: "http"},
		Interval: api.Duration(5 * time.Second), Timeout: api.Duration(5 * time.Second)}
	require.Equal(t, want, s.WithDefaults().Ready)

	s, err = decodeChecked(`"image":"shop","ready":{"image":true}`)
	require.NoError(t, err)
	want.HTTP, want.Command, want.Failures = nil, &api.CommandCheck{Command: "probe"}, 7
	image := &api.ImageConfig{Health: &api.Health{Command: want.Command, Failures: 7}}
	require.Equal(t, want, s.WithImageHealth(image).WithDefaults().Ready)
}
