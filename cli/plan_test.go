package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// TestPlan_OfAWorkflowWithItsJobs checks that jobs that need each other are planned together.
func TestPlan_OfAWorkflowWithItsJobs(t *testing.T) {
	t.Parallel()
	var planned api.GroupPlan
	for _, job := range []string{"web/prod/nightly", "web/prod/load"} {
		planned.Plans = append(planned.Plans, api.Plan{Job: job, Action: api.PlanCreate, Fit: api.PlanFit{Fits: true}})
	}
	code, out, errs := newFakeAPI(t, map[string]any{"POST /v1/deploy-groups/plan": planned}).run("plan",
		file(t, `job: web/prod/nightly
kind: workflow
tasks: {load: {run: web/prod/load}}
---
job: web/prod/load
kind: batch
command: "true"
resources: {cpus: 0.1, memory: 32MiB}
`))
	require.Equal(t, exit.Changes, code, errs)
	require.Regexp(t, `(?s)^web/prod/nightly .*\nweb/prod/load `, out)
}

// TestPlan checks the output, and the exit status for no changes, changes, and an invalid file.
func TestPlan(t *testing.T) {
	t.Parallel()
	p := api.Plan{Job: "web/devel/hello", Action: api.PlanDeploy, From: 3, Starts: 0,
		Changes: []api.SpecChange{{
			Field:   "image",
			Old:     "r.example.com/hello:1@sha256:" + strings.Repeat("0123", 16),
			New:     "r.example.com/hello:1@sha256:" + strings.Repeat("4567", 16),
			Restart: true,
		},
			{Field: "env.MODE", Old: "a", New: "b\x1b[31m", Restart: true},
			{Field: "env.NEW", New: true, Restart: true},
			{Field: "owners", Old: []any{"web"}}},
		Warnings: []string{"it is late"}, Blocked: "a deploy is in progress",
		Fit: api.PlanFit{
			Needs:   5,
			Room:    3,
			Agents:  3,
			Summary: "3 of 5 tasks have room now",
			Refused: []api.Refusal{{Filter: "cpus", Detail: "needs 1, the most free is 0.5", Agents: 3}},
		}}
	for i := range 9 {
		p.Restarts = append(p.Restarts, api.PlanBatch{Instances: []int{2 * i, 2*i + 1}})
	}
	p.Restarts[0] = api.PlanBatch{Step: "first", Instances: []int{0}, Bake: "10m", Manual: true}
	r := newFakeAPI(t, map[string]any{"POST " + helloPath + "/plan": p})
	path := file(t, oneJob)
	code, out, errs := r.run("plan", path, "--stage", "devel")
	require.Equal(t, exit.Changes, code)
	require.Empty(t, errs)
	golden(t, "plan.txt", out)
	code, out, _ = r.run("plan", path, "--stage", "devel", "-o", "json")
	require.Equal(t, exit.Changes, code)
	var plans []api.Plan
	require.NoError(t, json.Unmarshal([]byte(out), &plans))
	require.Len(t, plans, 1)

	r = newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/plan": api.Plan{
			Job: "web/devel/hello", Action: api.PlanNone, From: 3, Fit: api.PlanFit{Fits: true},
		},
	})
	code, out, _ = r.run("plan", path, "--stage", "devel")
	require.Zero(t, code)
	require.Equal(t, "web/devel/hello  nothing to change from deploy 3\n", out)
	code, _, _ = r.run("plan", file(t, strings.Replace(oneJob, "command", "comand", 1)), "--stage", "devel")
	require.Equal(t, exit.Invalid, code)
}
