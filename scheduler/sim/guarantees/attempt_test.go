package guarantees

import (
	"encoding/json"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
)

// stage is how far an attempt has come.
type stage int

const (
	unlaunched stage = iota
	inSetup
	inCommand
	inHook // or in the grace period after a timeout
	ended
)

const (
	finished = mesosapi.TASK_FINISHED
	faulted  = mesosapi.TASK_FAILED
	killed   = mesosapi.TASK_KILLED

	runValues = `{"rows":"42"}`
)

// attempt is the executor of a run's task. On SIGTERM its command exits with status 0.
type attempt struct {
	*process
	stage      stage
	state      mesosapi.TaskState // of the last update
	result     mesosapi.TaskState // valid from inHook on
	exitStatus *int               // nil until the command has exited
	isReported bool               // the result has left the executor
}

// advance moves to the next stage after a while, unless the sequence holds the attempt.
func (a *attempt) advance() {
	b := a.w.batch
	if a.hasEnded {
		return
	}
	a.w.after(stopTime, a.advance)
	if a.stage == b.state.holdsAt && !a.w.isReleased && a.stage != unlaunched {
		return
	}
	a.stage++
	switch a.stage {
	case inSetup:
		a.report(mesosapi.TASK_STARTING)
	case inCommand:
		b.checkStart(a)
		a.report(mesosapi.TASK_RUNNING)
	case inHook:
		a.result, a.exitStatus = b.nextResult()
		a.report(a.state)
	case ended:
		a.report(a.result)
		a.destroy()
	case unlaunched:
	}
}

func (a *attempt) stop() {
	if a.state == mesosapi.TASK_KILLING {
		return
	}
	if a.stage == inCommand {
		a.exitStatus = new(0)
	}
	if a.stage < inHook {
		a.stage, a.result = inHook, killed
	}
	a.report(mesosapi.TASK_KILLING)
}

func (a *attempt) report(state mesosapi.TaskState) {
	r := api.Report{Phase: api.PhaseRun}
	switch {
	case a.stage == ended:
		r.Phase = api.PhaseEnd
		a.isReported = true
	case a.stage == inHook && a.result != killed && !a.w.batch.hasOldExecutor:
		r.Outcome = &api.ReportedOutcome{Succeeded: a.result == finished, Message: "ended"}
		a.isReported = true
	}
	if a.isReported && a.exitStatus != nil {
		r.Exited, r.ExitCode = true, *a.exitStatus
	}
	if a.hasReported(finished) {
		r.Values = runValues
	}
	a.state = state
	a.update(state, must(json.Marshal(r)), nil)
}

func (a *attempt) hasReported(result mesosapi.TaskState) bool {
	return a.isReported && a.result == result
}
