package api

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func autoscaledSpec(t *testing.T, fields string) Spec {
	s := Spec{Job: "mail/prod/worker", Kind: KindService, Command: "work", Resources: Resources{CPUs: 1, Memory: GiB},
		Autoscale: &Autoscale{Max: 10, CPU: "70%"}}
	require.NoError(t, json.Unmarshal([]byte(fields), &s))
	return s
}

func TestAutoscale_RejectsWhatCannotWork(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("1", maxPromQL+1)
	for fields, want := range map[string]string{
		`{"kind":"batch"}`:   "autoscale: only a service",
		`{"per_agent":true}`: "autoscale: each matching agent",
		`{"instances":2}`:    "instances: use autoscale.min",

		`{"volumes":[{"name":"data","path":"data","size":"1GiB"}]}`: "autoscale: persistent volumes",

		`{"autoscale":{"max":0}}`:                  "autoscale.max: is missing",
		`{"autoscale":{"min":11}}`:                 "autoscale.max: from 11 to",
		`{"autoscale":{"min":-1}}`:                 "autoscale.min: from 0 to",
		`{"autoscale":{"min":0}}`:                  "autoscale.min: would never scale up",
		`{"autoscale":{"cpu":70}}`:                 "autoscale.cpu: such as 70%",
		`{"autoscale":{"cpu":"101%"}}`:             "autoscale.cpu: 1% to 100%",
		`{"autoscale":{"scale_down_delay":"25h"}}`: "autoscale.scale_down_delay: from 0s to",

		`{"autoscale":{"query":{"promql":"up"}}}`:                              "autoscale.query.per_instance: missing",
		`{"autoscale":{"query":{"promql":" ","per_instance":1}}}`:              "autoscale.query.promql: blank",
		`{"autoscale":{"query":{"promql":"` + long + `","per_instance":0.5}}}`: "autoscale.query.promql: at most 8192",
	} {
		problems := autoscaledSpec(t, fields).Validate()
		require.Len(t, problems, 1, fields)
		at, message, _ := strings.Cut(want, ": ")
		require.Equal(t, at, problems[0].Location, fields)
		require.Contains(t, problems[0].Message, message, fields)
	}
}

func TestAutoscale_NeedsASignal(t *testing.T) {
	t.Parallel()
	s := autoscaledSpec(t, "{}")
	s.Autoscale.CPU = ""
	require.Equal(t, "has no signal: set cpu, query or both", s.Validate()[0].Message)
}

// Clients read a job's spec, which has the defaults, and deploy it again.
func TestAutoscale_DefaultsKeepTheSpecValid(t *testing.T) {
	t.Parallel()
	full := autoscaledSpec(t, "{}").WithDefaults()
	require.Empty(t, full.Validate())
	require.Equal(t, &Autoscale{Min: new(1), Max: 10, CPU: "70%", ScaleDownDelay: new(DefaultScaleDownDelay)},
		full.Autoscale)
}
