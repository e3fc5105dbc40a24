package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// TestRollout_Descriptions checks what status, explain and deploys print for a deploy in each state. It must be
// accurate, and the commands that it recommends must not be rejected.
func TestRollout_Descriptions(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC)
	in := func(d time.Duration) *time.Time { at := now.Add(d); return &at }
	const cancel = ", `perigee cancel web/devel/hello` rolls back to deploy 3"
	for _, test := range []struct {
		name    string
		rollout api.Rollout
		want    []string
	}{
		{"moves", api.Rollout{Deadline: in(time.Minute), PulseUntil: in(time.Hour)},
			[]string{
				"▸ batch 1 of 2  rolling out to 1 of 2: 1 outdated",
				"fails in 1m00s unless another instance becomes ready",
				"continues for 1h00m without another pulse",
			}},
		{"moves, paused", api.Rollout{
			Held: api.HeldByPause, Paused: true, Pause: "by ann: lunch", Waits: "paused by ann: lunch",
		},
			[]string{
				"▸ batch 1 of 2  rolling out to 1 of 2: 1 outdated",
				"paused by ann: lunch; `perigee resume web/devel/hello --deploy` continues it" + cancel,
			}},
		{"its job is paused", api.Rollout{Held: api.HeldByJob, Waits: "the job is paused"},
			[]string{
				"▸ batch 1 of 2  1 of 2: waiting for the job to be resumed",
				"the job is paused; `perigee resume web/devel/hello` continues the deploy" + cancel,
			}},
		{"both are paused", api.Rollout{Held: api.HeldByJob, Paused: true, Pause: "by ann", Waits: "the job is paused"},
			[]string{"▸ batch 1 of 2  1 of 2: waiting for the job to be resumed",
				"the job is paused, and the deploy is paused by ann; " +
					"`perigee resume web/devel/hello --tasks` and `perigee resume web/devel/hello " +
					"--deploy` continue it" +
					cancel}},
		{"its job was paused before", api.Rollout{
			Held: api.HeldAtFirst, Steps: 1, Waits: "to be rolled out when the job is resumed",
		},
			[]string{
				"▸ all at once  1 of 2: waiting for the job to be resumed",
				"the job is paused; `perigee resume web/devel/hello` continues the deploy" + cancel,
			}},
		{"failed, and is paused", api.Rollout{
			Held: api.HeldByPause, Paused: true, Pause: "it failed: status 1", Failed: "status 1",
		},
			[]string{
				"▸ batch 1 of 2  rolling out to 1 of 2: 1 outdated",
				"paused after a failure: status 1; `perigee resume web/devel/hello --deploy` continues it" + cancel,
			}},
		{"no pulse came", api.Rollout{Held: api.HeldByPulse, Waits: "no pulse for 5m"},
			[]string{
				"▸ batch 1 of 2  rolling out to 1 of 2: 1 outdated",
				"no pulse for 5m; `perigee pulse web/devel/hello` continues it" + cancel,
			}},
		{"bakes", api.Rollout{Phase: api.PhaseBaking, Until: in(time.Minute)},
			[]string{"▸ batch 1 of 2  1 of 2: baking, 1m00s left"}},
		{"bakes, paused", api.Rollout{Phase: api.PhaseBaking, Held: api.HeldByPause, Paused: true, Pause: "by ann"},
			[]string{
				"▸ batch 1 of 2  1 of 2: paused",
				"paused by ann; `perigee resume web/devel/hello --deploy` continues it" + cancel,
			}},
		{"asks its gate", api.Rollout{
			Phase: api.PhaseGate, Waits: "the gate: too many errors", Deadline: in(time.Minute),
		},
			[]string{
				"▸ batch 1 of 2  1 of 2: querying its gate", "waiting: the gate: too many errors",
				"fails in 1m00s unless the gate passes",
			}},
		{"waits for somebody", api.Rollout{Phase: api.PhasePromotion, Waits: "to be promoted"},
			[]string{
				"▸ batch 1 of 2  1 of 2: waiting for promotion",
				"`perigee promote web/devel/hello` continues it" + cancel,
			}},
		{"waits for somebody, no pulse came", api.Rollout{
			Phase: api.PhasePromotion, Held: api.HeldByPulse, Waits: "no pulse for 5m",
		},
			[]string{
				"▸ batch 1 of 2  1 of 2: paused",
				"no pulse for 5m; `perigee pulse web/devel/hello` continues it" + cancel,
			}},
		{"keeps its old set", api.Rollout{Phase: api.PhaseKeeping, Target: 2, Until: in(time.Minute)},
			[]string{
				"▸ batch 1 of 2  2 of 2 serving; the old set is kept for 1m00s more",
				"`perigee rollback web/devel/hello` switches back to the old set",
			}},
		{"has lost its old set", api.Rollout{Phase: api.PhaseKeeping, Target: 2, Waits: "only 0 of 2 are ready"},
			[]string{
				"▸ batch 1 of 2  2 of 2 serving; only 0 of 2 are ready",
				"`perigee rollback web/devel/hello` waits for the old set, and needs capacity for both",
			}},
		{"returns", api.Rollout{Phase: api.PhaseReturning, Cause: "status 1", Deadline: in(time.Minute)},
			[]string{
				"↩ rolling back to deploy 3, 0 of 2 done: status 1",
				"times out in 1m00s unless another instance is rolled back",
			}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			d := activeDeploy()
			r := test.rollout
			if r.Phase == api.PhaseKeeping {
				d.Updated = d.Instances
			}
			if r.Phase == "" {
				r.Phase = api.PhaseMoving
			}
			if r.Steps == 0 {
				r.Steps = 2
			}
			r.Step, r.Target, r.Back = 1, max(r.Target, 1), 3
			r.Progress = []api.InstanceProgress{{Instance: 0, Moved: true}, {Instance: 1}}
			d.Rollout = &r
			v := &rolloutView{output: &output{now: func() time.Time { return now }}, deploy: d}
			require.Equal(t, strings.Join(test.want, "\n"),
				strings.Join(append(v.stepLines(), v.footer(1000)...), "\n"))
		})
	}
}

// TestExplain_ADeployThatWaits checks that `explain` reports a deploy that waits for a user, rather than
// saying that nothing waits.
func TestExplain_ADeployThatWaits(t *testing.T) {
	t.Parallel()
	d := activeDeploy()
	d.Rollout = &api.Rollout{Phase: api.PhasePromotion, Step: 1, Steps: 2, StepName: "one", Target: 1, Back: 3}
	job := api.Job{
		Job:          "web/devel/hello",
		Kind:         api.KindService,
		State:        "deploying",
		Instances:    2,
		Tasks:        api.Counts{Running: 2, Ready: 2},
		LatestDeploy: d,
	}
	code, out, errs := newFakeAPI(t, map[string]any{"GET " + helloPath: job,
		"GET " + helloPath + "/tasks": api.Page[api.Task]{}}).run("explain", "web/devel/hello")
	require.Zero(t, code, errs)
	require.Contains(t, out, "one: 1 of 2: waiting for promotion\n  `perigee promote web/devel/hello`")
	require.NotContains(t, out, "No task is waiting")
}
