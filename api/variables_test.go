package api_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestVariables_HideWhatTheSpecHides(t *testing.T) {
	spec := &api.Spec{Command: "./app-9f86d08", Env: map[string]string{"DB_PASSWORD": "correct-horse", "A": "staple"}}
	shown := &api.Spec{Command: spec.Command, Env: map[string]string{"DB_PASSWORD": "***", "A": "***"}}
	given := api.Variables{"build": "9f86d08", "pw": "correct-horse", "api_token": "unused", "list": `["x","staple"]`,
		"pg": "of-a-sibling", "cpus": "0.50", "memory": "1024MiB", "wait": "1h 30m", "pin": "48213",
		"conn": "https://bot:pw@hooks.example.com/secret-path"}
	require.Equal(t, &api.DeployVariables{
		Values: api.Variables{"build": "9f86d08", "pw": "***", "api_token": "***", "list": "***", "pg": "***",
			"cpus": "0.50", "memory": "1024MiB", "wait": "1h 30m", "pin": "***", "conn": "***"},
		Masked: []string{"api_token", "conn", "list", "pg", "pin", "pw"},
	}, given.ShownWith(spec, shown))
}

func TestVariables_Limit(t *testing.T) {
	r := api.DeployRequest{Variables: api.Variables{"v": ""}}
	r.Variables["v"] = strings.Repeat("x", api.MaxVariables-r.Variables.Size())
	require.NoError(t, r.ValidateOrigin())
	r.Variables["v"] += "x"
	require.ErrorContains(t, r.ValidateOrigin(), "at most 24576")
}
