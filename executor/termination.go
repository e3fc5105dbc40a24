package executor

import "github.com/perigee-sched/perigee/executor/agent"

// terminationReason is why a task stops after its executor has got a signal.
const terminationReason = "the executor received a termination signal"

// overruleIfTerminated turns the exit of the main process into an interruption if the executor has been told to end.
// Whatever ends a whole cgroup signals both, and the process may exit, even with status 0, before Executor.loop stops
// the task.
func (t *task) overruleIfTerminated(o *outcome) {
	if o.selfExited && t.termination.WasSignaled() {
		message := "stopped: " + o.message + ", when " + terminationReason
		*o = outcome{state: agent.Killed, message: message, exit: o.exit}
	}
}
