package api

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func decodeSized(fields string) (*Spec, error) {
	return DecodeSpec([]byte(`{"job":"a/b/c","kind":"batch","command":"x",` + fields + `}`))
}

func TestMaxResources_RejectsMistakes(t *testing.T) {
	t.Parallel()
	const own = `"resources":{"cpus":2,"memory":"2GiB"`
	for _, c := range []struct{ rest, want string }{
		{`,"max":{"cpus":1}}`, "resources.max.cpus: is 1: it must be at least resources.cpus, which is 2"},
		{`,"max":{"cpus":0}}`, "resources.max.cpus: must be more than 0"},
		{`,"max":{"cpus":2.0005}}`, "resources.max.cpus: is 2.0005: Mesos allocates thousandths"},
		{`,"max":{"memory":"1GiB"}}`, "resources.max.memory: is 1GiB: it must be at least resources.memory"},
		{`,"max":{"disk":5}}`, "resources.max.disk: is 5B: it must be from 1MiB"},
		{`,"max":{"gpus":-1}}`, "resources.max.gpus: is -1: it must be from 0 to 1024"},
		{`,"max":{"memory":"4GiB"}},"auto_memory":{"max":"5GiB"}`, "auto_memory.max: is 5GiB, which is more than"},
		{`,"max":{"cpus":4}},"volumes":[{"name":"d","path":"d","size":"1GiB"}]`, "resources.max: does not apply"},
		{`},"sidecars":[{"name":"s","command":"x",` + own + `,"max":{"cpus":4}}}]`, "[0].resources.max: does not"},
	} {
		_, err := decodeSized(own + c.rest)
		require.ErrorContains(t, err, c.want, c.rest)
	}
	_, err := DecodeSpec([]byte(`{"job":"a/b/c","kind":"service","command":"x",` + own + `,"max":{"cpus":4}}}`))
	require.ErrorContains(t, err, "resources.max: does not apply: it limits what a run may request")
}

func TestMaxResources_LeavesOtherSpecsAndResponsesAlone(t *testing.T) {
	t.Parallel()
	s, err := decodeSized(`"resources":{"cpus":1,"memory":"1GiB","max":{"cpus":4}}`)
	require.NoError(t, err)
	needs, err := json.Marshal(s.Needs())
	require.NoError(t, err)
	require.JSONEq(t, `{"cpus":1,"memory":"1GiB"}`, string(needs))
	canonical, err := s.Canonical()
	require.NoError(t, err)
	parsed, err := ParseSpec(canonical)
	require.NoError(t, err)
	require.True(t, parsed.Resources == s.Resources, "Resources must compare by value")
}

func TestCheckRunResources(t *testing.T) {
	t.Parallel()
	const (
		plain    = `"resources":{"cpus":1,"memory":"2GiB","disk":"1GiB"}`
		withMax  = `"resources":{"cpus":1,"memory":"2GiB","max":{"cpus":8,"disk":"9GiB","gpus":2}}`
		auto     = `"resources":{"cpus":1,"memory":"auto"}`
		autoMax  = `"resources":{"cpus":1,"memory":"auto","max":{"memory":"3GiB"}}`
		stateful = plain + `,"volumes":[{"name":"d","path":"d","size":"1GiB"}]`
	)
	for _, c := range []struct{ spec, run, want string }{
		{plain, `{"cpus":0.5,"memory":"1GiB","disk":"1MiB","gpus":0}`, ""},
		{plain, `{"cpus":1.001}`, "resources.cpus: is 1.001, but the job allows at most 1: request less"},
		{plain, `{"cpus":0}`, "resources.cpus: is 0: it must be from 0.01"},
		{plain, `{"memory":0}`, "resources.memory: is 0B: it must be from 1MiB"},
		{plain, `{"disk":0}`, "resources.disk: is 0B: it must be from 1MiB"},
		{plain, `{"gpus":-1}`, "resources.gpus: is -1: it must be from 0"},
		{withMax, `{"cpus":8,"memory":"2GiB","disk":"9GiB","gpus":2}`, ""},
		{withMax, `{"memory":"3GiB"}`, "resources.memory: is 3GiB, but the job allows at most 2GiB"},
		{withMax, `{"disk":"10GiB"}`, "resources.disk: is 10GiB, but the job allows at most 9GiB"},
		{withMax, `{"gpus":3}`, "resources.gpus: is 3, but the job allows at most 2"},
		{auto, `{"memory":"8GiB"}`, ""},
		{auto, `{"disk":"10MiB"}`, "neither reserves nor limits disk space: leave it out, or deploy the job with"},
		{auto, `{"memory":"9GiB"}`, "the job allows at most 8GiB"},
		{autoMax, `{"memory":"4GiB"}`, "the job allows at most 3GiB"},
		{stateful, `{"cpus":1}`, ""},
		{stateful, `{"cpus":0.5}`, "resources: does not apply: the job's resources are reserved"},
	} {
		s, err := decodeSized(c.spec)
		require.NoError(t, err)
		var own RunResources
		require.NoError(t, json.Unmarshal([]byte(c.run), &own))
		found := new(s.WithDefaults()).CheckRunResources(&own)
		if c.want == "" {
			require.Empty(t, found, c)
		} else {
			require.ErrorContains(t, Invalid(found), c.want, c)
		}
	}
}

func TestAutoMemory_StaysWithinMaxResources(t *testing.T) {
	t.Parallel()
	s, err := decodeSized(`"resources":{"cpus":1,"memory":"auto","max":{"memory":"3GiB"}},` +
		`"sidecars":[{"name":"s","command":"x","resources":{"cpus":1,"memory":"1GiB"}}]`)
	require.NoError(t, err)
	require.Equal(t, 4*GiB, s.WithDefaults().AutoMemory.Max, "it counts the sidecars")
}

func TestAutoMemory_StartsWithinMaxResources(t *testing.T) {
	t.Parallel()
	for limit, first := range map[string]Bytes{"32MiB": 32 * MiB, "512MiB": 512 * MiB, "2GiB": GiB} {
		s, err := decodeSized(`"resources":{"cpus":1,"memory":"auto","max":{"memory":"` + limit + `"}}`)
		require.NoError(t, err)
		require.Equal(t, first, s.Resources.Memory)
		require.Equal(t, limit, s.WithDefaults().AutoMemory.Max.String())
	}
}

func TestRunResources_Set(t *testing.T) {
	t.Parallel()
	var r RunResources
	for name, text := range map[string]string{"cpus": " 0.5", "memory": "8GiB", "disk": "1MB", "gpus": "0"} {
		require.NoError(t, r.Set(name, text))
	}
	require.Equal(t, "cpus=0.5,memory=8GiB,disk=1000000B,gpus=0", r.String())
	require.ErrorContains(t, r.Set("cpus", "NaN"), "is not a number of CPUs")
	require.ErrorContains(t, r.Set("memory", "4096"), "has no unit")
	require.ErrorContains(t, r.Set("disk", "8Gi"), "did you mean 8GiB?")
	require.ErrorContains(t, r.Set("gpus", "0.5"), "is not a whole number of GPUs")
	require.ErrorContains(t, r.Set("ram", "1GiB"), "it must be cpus, memory, disk or gpus")
}
