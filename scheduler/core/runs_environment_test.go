package core

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// The variables of a run replace those of its job, and its secrets, for this run only. They outlive the leader that
// started it.
func TestRunEnv_IsThatOfOneRun(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.load()
	w.do("lead")
	w.do(`put {"job":"etl/prod/load","kind":"batch","isolation":"fresh","env":{"LOG_LEVEL":"info","ZONE":"eu"},"secrets":{"TOKEN":{"from":"file:/etc/token"}}}`)
	start := func(runs ...NewRun) *Error {
		w.requests++
		var failed *Error
		w.seen = func(r Ready) {
			for _, a := range r.Replies {
				failed = a.Err
			}
		}
		w.step(Request{ID: w.requests, Actor: "ann", Op: StartRuns{Job: "etl/prod/load", Runs: runs}})
		w.seen = nil
		return failed
	}
	err := start(NewRun{}, NewRun{Env: map[string]string{"PERIGEE_JOB": "mine"}})
	require.Len(t, err.Fields, 1)
	require.Equal(t, "runs[1].env.PERIGEE_JOB", err.Fields[0].Location)

	require.Nil(t, start(NewRun{}, NewRun{Env: map[string]string{"LOG_LEVEL": "debug", "TOKEN": "test"}}))
	w.do("fail over")
	var env []map[string]string
	var secrets []int
	w.seen = func(r Ready) {
		for _, call := range r.Calls {
			if a, ok := call.(Accept); ok {
				for _, l := range a.Launches {
					var d api.Definition
					require.NoError(t, json.Unmarshal(l.Definition, &d))
					env, secrets = append(env, d.Spec.Env), append(secrets, len(d.Spec.Secrets))
				}
			}
		}
	}
	w.do("offer a1 cpus=4000 mem=4000000")
	require.ElementsMatch(t, []map[string]string{
		{"LOG_LEVEL": "info", "ZONE": "eu"}, {"LOG_LEVEL": "debug", "ZONE": "eu", "TOKEN": "test"},
	}, env)
	require.ElementsMatch(t, []int{1, 0}, secrets)
}

// The run of a workflow has no process, so these settings would have no effect.
func TestRunEnv_IsNotForWorkflows(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.load()
	w.do("lead")
	w.do(`put {"job":"a/prod/x","kind":"workflow","tasks":{"one":{"command":"one"}}}`)
	for _, run := range []NewRun{
		{Env: map[string]string{"A": "b"}}, {Retries: new(1)}, {Priority: new(1)},
		{Resources: &api.RunResources{CPUs: new(1.0)}},
	} {
		var rejected *Error
		w.seen = func(r Ready) {
			for _, a := range r.Replies {
				rejected = a.Err
			}
		}
		w.request(StartRuns{Job: "a/prod/x", Runs: []NewRun{run}})
		require.NotNil(t, rejected)
		require.Contains(t, rejected.Detail, "whose runs take no env, resources, retries or priority")
	}
}
