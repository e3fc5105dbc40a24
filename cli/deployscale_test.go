package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// scaledAPI responds as if each deploy request had only scaled job to 2 instances.
func scaledAPI(t *testing.T, job api.Job) *fakeAPI {
	d := endedDeploy(api.DeploySucceeded, "")
	d.Updated = 1
	job.Job, job.Kind, job.Deploy = d.Job, api.KindService, d.Number
	group := api.DeployGroup{
		ID: "g-1", State: api.DeploySucceeded, CreatedAt: job.CreatedAt, EndedAt: &job.CreatedAt,
		Members: []api.DeployGroupEntry{{Job: d.Job}},
	}
	return newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys":  api.WrittenDeploy{Deploy: *d, Changed: true},
		"PUT " + helloPath + "/instances": api.Written{Changed: true},
		"POST /v1/deploy-groups":          api.WrittenGroup{Changed: true, DeployGroup: group},
		"GET " + helloPath:                job,
		"GET /v1/events":                  []*api.Deploy{},
	})
}

func TestDeploy_WaitsForScaledInstances(t *testing.T) {
	t.Parallel()
	one, two := api.Counts{Ready: 1, Running: 1, Pending: 1}, api.Counts{Ready: 2, Running: 2}
	overdue := &api.Spec{Update: &api.Update{Deadline: 1}}
	pending := []api.PendingReason{{Tasks: 1, Summary: "no capacity"}}
	for name, c := range map[string]struct {
		job   api.Job
		flags []string
		code  int
		want  string
	}{
		"ready": {api.Job{Instances: 2, Tasks: two}, nil, 0, ""},
		"crash loop": {api.Job{Instances: 2, Tasks: api.Counts{Ready: 1, Running: 1, Failing: 1}}, nil,
			codeDeployFailed, "1 instance is crash-looping: 1 of 2 instances ready"},
		"deadline": {api.Job{Instances: 2, Tasks: api.Counts{Pending: 2}, Spec: overdue, Pending: pending}, nil,
			codeDeployFailed, "0 of 2 instances ready; 1 pending: no capacity"},
		"slow stop": {api.Job{Instances: 2, Tasks: api.Counts{Ready: 2, Running: 2, Stopping: 1, Failing: 1},
			Spec: overdue, Scale: &api.ScaleStatus{Ready: 2, Surplus: 1}}, nil, 0, "surplus tasks have not stopped yet"},
		"timeout": {api.Job{Instances: 2, Tasks: one}, []string{"--timeout", "2s"},
			codeTimedOut, "is still in progress after 2s"},
		"paused":   {api.Job{Instances: 2, Paused: true}, nil, 0, "start after `perigee resume web/devel/hello`"},
		"detached": {api.Job{Instances: 2, Tasks: one}, []string{"--detach"}, 0, ""},
	} {
		for kind, args := range map[string][]string{
			"job": {"deploy", file(t, oneJob), "--stage", "devel"}, "group": {"deploy", file(t, threeJobs)},
		} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				code, out, errs := scaledAPI(t, c.job).run(append(args, c.flags...)...)
				require.Equal(t, c.code, code, errs)
				require.Contains(t, errs, c.want)
				require.NotContains(t, out, "Nothing to change")
			})
		}
	}
}

func TestDeploy_ScaledReportsTheFinalCount(t *testing.T) {
	t.Parallel()
	args := []string{"deploy", file(t, oneJob), "--stage", "devel", "-o", "json"}
	_, out, errs := scaledAPI(t, api.Job{Instances: 2, Tasks: api.Counts{Ready: 2, Running: 2}}).run(args...)
	var d api.Deploy
	require.NoError(t, json.Unmarshal([]byte(out), &d), errs)
	require.Equal(t, 2, d.Updated)

	code, _, errs := scaledAPI(t, api.Job{Instances: 5}).run(args...)
	require.Equal(t, codeSuperseded, code)
	require.Contains(t, errs, "was scaled to 5 in the meantime")
}

func TestDeploy_GroupIgnoresJobsThatItDidNotScale(t *testing.T) {
	t.Parallel()
	now := time.Now()
	job := api.Job{Instances: 2, Tasks: api.Counts{Failing: 2}, CreatedAt: now, UpdatedAt: now.Add(-time.Hour)}
	code, _, errs := scaledAPI(t, job).run("deploy", file(t, threeJobs))
	require.Zero(t, code, errs)
}

func TestScale_WaitFollowsTheSchedulersVerdict(t *testing.T) {
	t.Parallel()
	withOldSet := api.Counts{Ready: 2, Running: 4}
	for state, want := range map[api.DeployState]int{api.DeploySucceeded: 0, api.DeployFailed: codeFailed} {
		job := api.Job{Instances: 2, Tasks: withOldSet, Scale: &api.ScaleStatus{State: state, Ready: 2}}
		code, _, errs := scaledAPI(t, job).run("scale", "web/devel/hello", "2", "--wait", "--timeout", "1m")
		require.Equal(t, want, code, errs)
	}
}

func TestScale_WaitCountsUnconfirmedTasks(t *testing.T) {
	t.Parallel()
	job := api.Job{Instances: 2, Tasks: api.Counts{Ready: 1, Running: 2, Unconfirmed: 1, Failing: 1},
		Scale: &api.ScaleStatus{State: api.DeployFailed, Ready: 1}}
	_, _, errs := scaledAPI(t, job).run("scale", "web/devel/hello", "2", "--wait")
	require.Contains(t, errs, "1 of 2 instances ready (1 unconfirmed)")
}

func TestScale_WarnsIfASuccessHasUnconfirmedTasks(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{
		"scale":  {"scale", "web/devel/hello", "2", "--wait"},
		"deploy": {"deploy", file(t, oneJob), "--stage", "devel"},
		"group":  {"deploy", file(t, threeJobs)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			warningsWith := func(counts api.Counts) string {
				code, _, errs := scaledAPI(t, api.Job{Instances: 2, Tasks: counts,
					Scale: &api.ScaleStatus{State: api.DeploySucceeded, Ready: 2}}).run(args...)
				require.Zero(t, code, errs)
				return errs
			}
			require.NotContains(t, warningsWith(api.Counts{Ready: 2, Running: 2}), "unconfirmed")
			require.Contains(t, warningsWith(api.Counts{Ready: 2, Running: 2, Unconfirmed: 1}),
				"1 task is unconfirmed, and may be dead: `perigee explain web/devel/hello`")
			require.Contains(t, warningsWith(api.Counts{Ready: 2, Running: 2, UnconfirmedEndpoints: 2}),
				"2 tasks are unconfirmed, and may be dead: `perigee explain web/devel/hello`")
		})
	}
}

func TestScale_WaitDropsWarningsThatItOutlasts(t *testing.T) {
	t.Parallel()
	const warning = "1 surplus task has not stopped yet"
	for _, changed := range []bool{false, true} {
		code, out, errs := newFakeAPI(t, map[string]any{
			"PUT " + helloPath + "/instances": api.Written{Changed: changed, Warnings: []string{warning}},
			"GET " + helloPath:                api.Job{Instances: 2, Scale: &api.ScaleStatus{State: api.DeploySucceeded}},
			"GET /v1/events":                  []*api.Deploy{},
		}).run("scale", "web/devel/hello", "2", "--wait", "-o", "json")
		require.Zero(t, code, errs)
		require.Equal(t, changed, strings.Contains(out, warning), out)
		require.Equal(t, changed, strings.Contains(errs, warning), errs)
	}
}

func TestScale_WaitFailsWithStatus1(t *testing.T) {
	t.Parallel()
	for _, job := range []api.Job{{Instances: 2, Paused: true}, {Instances: 2, Tasks: api.Counts{Failing: 2}}} {
		code, _, errs := scaledAPI(t, job).run("scale", "web/devel/hello", "2", "--wait")
		require.Equal(t, codeFailed, code, errs)
	}
}
