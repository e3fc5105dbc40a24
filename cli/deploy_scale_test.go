package cli

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// scaledAPI responds as if each request had scaled a job from 8 to 2 instances, and that had ended in a state.
func scaledAPI(t *testing.T, state api.OutcomeState) *fakeAPI {
	d := endedDeploy(api.DeploySucceeded, "")
	d.Updated, d.Instances = 1, 2
	open := api.Outcome{State: api.OutcomeInProgress, URL: helloPath + "/outcomes/scaling-5", ScaledFrom: new(8)}
	end := open
	end.State, end.Reason = state, "the scheduler says so"
	return newFakeAPI(t, map[string]any{
		"POST " + helloPath + "/deploys": api.WrittenDeploy{Deploy: *d, Changed: true, Outcome: open,
			Scaling: &api.Scaling{State: api.DeployInProgress}},
		"PUT " + helloPath + "/instances": api.Written{Job: d.Job, Changed: true, Outcome: open},
		"GET " + open.URL:                 end,
		"GET " + helloPath:                api.Job{Job: d.Job, Instances: 2, Scale: &api.ScaleStatus{Ready: 2}},
	})
}

func TestScaling_ExitsWithItsOutcome(t *testing.T) {
	t.Parallel()
	for state, want := range map[api.OutcomeState]struct{ deploy, scale int }{
		api.OutcomeSucceeded:  {0, 0},
		api.OutcomeDeferred:   {0, exit.Failed},
		api.OutcomeFailed:     {exit.DeployFailed, exit.Failed},
		api.OutcomeSuperseded: {exit.Superseded, exit.Failed},
	} {
		code, _, errs := scaledAPI(t, state).run("deploy", file(t, oneJob), "--stage", "devel")
		require.Equal(t, want.deploy, code, errs)
		require.Contains(t, errs, "the scheduler says so")
		code, _, errs = scaledAPI(t, state).run("scale", "web/devel/hello", "2", "--wait")
		require.Equal(t, want.scale, code, errs)
		require.Contains(t, errs, "the scheduler says so")
	}
}

func TestScaling_OutlastsTheTimeout(t *testing.T) {
	t.Parallel()
	r, args := scaledAPI(t, api.OutcomeInProgress), []string{"deploy", file(t, oneJob), "--stage", "devel"}
	code, _, errs := r.run(append(args, "--timeout", "200ms")...)
	require.Equal(t, exit.TimedOut, code, errs)
	code, out, errs := r.run(append(args, "--detach")...)
	require.Zero(t, code, errs)
	require.Contains(t, out, "is scaled from 8 to 2 instances, without a deploy")
}

func TestDeploy_ScaledReportsTheFinalCount(t *testing.T) {
	t.Parallel()
	_, out, errs := scaledAPI(t, api.OutcomeSucceeded).run("deploy", file(t, oneJob), "--stage", "devel", "-o", "json")
	var d api.WrittenDeploy
	require.NoError(t, json.Unmarshal([]byte(out), &d), errs)
	require.Equal(t, 2, d.Updated)
	require.Equal(t, api.OutcomeSucceeded, d.Outcome.State)
}

func TestScale_TakesATotalAndNamesTheEarlierOne(t *testing.T) {
	t.Parallel()
	r := scaledAPI(t, api.OutcomeSucceeded)
	code, _, errs := r.run("scale", "web/devel/hello", "+2")
	require.Equal(t, exit.Usage, code)
	require.Contains(t, errs, "pass the new total")
	_, out, _ := r.run("scale", "web/devel/hello", "2")
	require.Contains(t, out, "is scaled from 8 to 2 instances")
}
