package httpapi

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// The description of a deploy is always accurate: if it does not advance, it has no deadline, and all
// times shown are correct.
func TestRollout_ReportsAccurateTimes(t *testing.T) {
	t.Parallel()
	const second, minute = int64(1000), int64(60_000)
	const (
		moving    = record.RolloutPhase_ROLLOUT_PHASE_MOVING
		baking    = record.RolloutPhase_ROLLOUT_PHASE_BAKING
		gate      = record.RolloutPhase_ROLLOUT_PHASE_GATE
		promotion = record.RolloutPhase_ROLLOUT_PHASE_PROMOTION
		keeping   = record.RolloutPhase_ROLLOUT_PHASE_KEEPING
		returning = record.RolloutPhase_ROLLOUT_PHASE_RETURNING
	)
	const servingSet = 3
	byAnn := func(r *record.Rollout) {
		r.Pause, r.PauseReason = record.RolloutPause_ROLLOUT_PAUSE_BY_PERSON, "by ann: lunch"
	}
	type report struct {
		held                   api.Hold
		waits                  string
		deadline, until, pulse int64 // 0 if there is none
	}
	for _, test := range []struct {
		name   string
		phase  record.RolloutPhase
		paused bool // the job
		change func(*record.Rollout)
		want   report
	}{
		{"moves", moving, false, nil, report{
			waits: "instance 0 has not been rolled out yet", deadline: 10*minute + second, pulse: 5*minute + second,
		}},
		{"moves, paused", moving, false, byAnn, report{held: api.HeldByPause, waits: "paused by ann: lunch"}},
		{"moves, its job is paused", moving, true, nil, report{held: api.HeldByJob, waits: "the job is paused"}},
		{"moves, both are paused", moving, true, byAnn, report{held: api.HeldByJob, waits: "the job is paused"}},
		{"has not begun, its job is paused", moving, true, func(r *record.Rollout) { r.AwaitsResume = true },
			report{held: api.HeldAtFirst, waits: "to be rolled out when the job is resumed"}},
		{"failed, and is paused", moving, false, func(r *record.Rollout) {
			r.Pause, r.PauseReason = record.RolloutPause_ROLLOUT_PAUSE_BY_FAILURE, "it failed: status 1"
		},
			report{held: api.HeldByPause, waits: "paused after a failure: status 1"}},
		{"moves, no pulse came", moving, false, func(r *record.Rollout) { r.PulseMissed = true },
			report{held: api.HeldByPulse, waits: "no pulse for 5m"}},
		{"bakes", baking, false, nil, report{
			waits: "the instances have to stay ready for 2m", until: 2*minute + 2*second, pulse: 5*minute + second,
		}},
		{"bakes, paused", baking, false, byAnn, report{held: api.HeldByPause, waits: "paused by ann: lunch"}},
		{"bakes, its job is paused", baking, true, nil, report{held: api.HeldByJob, waits: "the job is paused"}},
		{"asks its gate", gate, false, func(r *record.Rollout) { r.Reached, r.ProgressAt = gate, 2*minute+2*second },
			report{waits: "the gate has not responded yet", deadline: 5*minute + 2*second, pulse: 5*minute + second}},
		{"asks its gate again, after a relapse", gate, false, func(r *record.Rollout) { r.Reached = gate },
			report{waits: "the gate has not responded yet", deadline: 15*minute + second, pulse: 5*minute + second}},
		{"asks its gate, paused", gate, false, byAnn, report{held: api.HeldByPause, waits: "paused by ann: lunch"}},
		{"waits for somebody", promotion, false, nil, report{waits: "to be promoted", pulse: 5*minute + second}},
		{"waits for somebody, no pulse came", promotion, false, func(r *record.Rollout) { r.PulseMissed = true },
			report{held: api.HeldByPulse, waits: "no pulse for 5m"}},
		{"moves, an agent is away", moving, false, func(r *record.Rollout) {
			r.Stopwatch = &record.Stopwatch{At: second, StoppedBy: record.Blocker_BLOCKER_AGENT_AWAY}
		}, report{pulse: 5*minute + second, waits: "instance 0 has not been rolled out yet; " +
			"update.deadline does not run until the lost agent is back, or its instance is replaced"}},
		{"moves, after a pause", moving, false, func(r *record.Rollout) {
			r.Stopwatch = &record.Stopwatch{At: 4 * minute, Elapsed: minute}
		}, report{waits: "instance 0 has not been rolled out yet", deadline: 13 * minute, pulse: 5*minute + second}},
		{"has lost its old set", keeping, false, nil,
			report{waits: "only 0 of 1 instances of deploy 1 are ready for a rollback", until: 9 * minute}},
		{"returns", returning, false, nil, report{
			waits: "instance 0 has not been rolled out yet", deadline: 10*minute + second,
		}},
		{"returns, its old set has no traffic yet", returning, false, func(r *record.Rollout) { r.Deploy = servingSet },
			report{deadline: 10*minute + second, waits: "deploy 1 gets the traffic once enough of its instances are " +
				"ready: instance 0 has not been rolled out yet"}},
		{"returns, its job is paused", returning, true, nil, report{held: api.HeldByJob, waits: "the job is paused"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			spec := (&api.Spec{Kind: api.KindService,
				Update: &api.Update{Strategy: api.StrategyCanary, Pulse: api.Duration(5 * time.Minute),
					Steps: []api.Step{{Instances: "1", Bake: api.Duration(2 * time.Minute),
						Checks: &api.Checks{Gate: &api.Gate{URL: "http://gate",
							Deadline: api.Duration(3 * time.Minute)}}}}}}).WithDefaults()
			rec := &record.Rollout{
				Deploy:     2,
				Phase:      test.phase,
				Back:       1,
				StepAt:     second,
				ProgressAt: second,
				PulseAt:    second,
				StableAt:   2 * second,
				KeepUntil:  9 * minute,
			}
			if test.change != nil {
				test.change(rec)
			}
			d := &record.Deploy{Number: 2, From: 1, Reason: "to be rolled out when the job is resumed"}
			g := &liveRollout{v: &engine.View{Leads: true, Observed: &core.Observed{Subscribed: true}},
				job: &record.Job{Instances: 1, Paused: test.paused, ServingOnly: servingSet},
				rec: rec, policy: steps.PolicyOf(&spec, d, rec), gen: 2, rollbackGen: 1, slots: make([]slot, 1)}
			g.step = g.policy.Step(0, 1)
			g.phase = test.phase
			g.members = steps.MembersOf(g.job, rec, g.step)
			r := g.toAPI()
			at := func(moment *time.Time) int64 {
				if moment == nil {
					return 0
				}
				return moment.UnixMilli()
			}
			require.Equal(t, test.want, report{r.Held, r.Waits, at(r.Deadline), at(r.Until), at(r.PulseUntil)})
		})
	}
}
