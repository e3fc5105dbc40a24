package ui

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestResourceFields_NeedNoMaximum(t *testing.T) {
	t.Parallel()
	const own = `"kind":"batch","command":"x","resources":{"cpus":1,"memory":"1GiB"`
	for fields, want := range map[string][]string{
		own + `}`:                  {"CPUs", "Memory"},
		own + `,"disk":"1GiB"}`:    {"CPUs", "Memory", "Disk"},
		own + `,"max":{"gpus":1}}`: {"CPUs", "Memory", "GPUs"},
		own + `},"volumes":[{"name":"d","path":"d","size":"1GiB"}]`: nil,
		`"kind":"workflow","tasks":{"a":{"run":"a/b/d"}}`:           nil,
	} {
		spec, err := api.DecodeSpec([]byte(`{"job":"a/b/c",` + fields + `}`))
		require.NoError(t, err)
		var labels []string
		for _, f := range resourceFields(new(spec.WithDefaults()), nil) {
			labels = append(labels, f.Label)
		}
		require.Equal(t, want, labels, fields)
	}
}
