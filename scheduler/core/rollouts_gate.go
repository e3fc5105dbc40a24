package core

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
)

// gateRetry is the delay beyond the gate's interval after which a lost query is resent, in ms.
const gateRetry = 30_000

// queryGate polls the gate of the current step.
func (ro *rollouts) queryGate(r *jobRollout) {
	step := r.step(int(r.job.rec.Instances))
	gate := step.Checks.Gate
	next := r.gateQueriedAt + gate.Interval.Millis()
	if r.gatePending {
		next += gateRetry
	}
	if r.gateQueriedAt != 0 && next > ro.now {
		ro.touchAt(r.job, next)
		return
	}
	r.gateQueriedAt, r.gatePending = ro.now, true
	ro.touchAt(r.job, ro.now+gate.Interval.Millis()+gateRetry)
	ro.ready.GateQueries = append(ro.ready.GateQueries,
		GateQuery{URL: gate.URL, Step: r.rec.Step, Question: api.GateQuestion{
			Job: r.job.rec.Key, Deploy: r.deploy.rec.Number, From: r.deploy.rec.From, Step: step.Label(),
			Instances: step.Target(), Digest: r.deploy.rec.Digest}})
}

// handleGateResponse applies a gate's decision to its deploy.
func (ro *rollouts) handleGateResponse(e GateResponse) {
	j := ro.jobByKey[e.Job]
	if j == nil || j.rollout == nil {
		return
	}
	r := j.rollout
	if r.deploy.rec.Number != e.Deploy || r.rec.Step != e.Step || r.rec.Phase != phaseGate {
		return // for an earlier step
	}
	r.gatePending = false
	msg := redactedText(e.Reason)
	switch e.Decision {
	case api.GateGo:
		ro.editRollout(r).GateResponse = msg
		rollout.PassGate(r.rec, ro.now)
		ro.emitDeploy(j, r.deploy, "deploy.gate_passed", msg)
	case api.GateStop:
		msg = cmp.Or(msg, "it gave no reason")
		cause := fmt.Sprintf("%s: the gate responded with stop: %s", r.step(int(j.rec.Instances)).Title(), msg)
		ro.failDeploy(r, ro.remedy(r), cause, r.diagnoseGate("The gate stopped the deploy", msg))
	default:
		msg = cmp.Or(msg, "it says to wait")
		if r.rec.GateResponse != msg {
			ro.editRollout(r).GateResponse = msg
			ro.emitDeploy(j, r.deploy, "deploy.gate_waits", msg)
		}
	}
	ro.touch(j)
}
