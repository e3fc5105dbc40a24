package core

import "github.com/perigee-sched/perigee/api"

// The declared outputs of a run are part of its result. If its command succeeds and they do not reach the store, its
// task fails with api.ReasonOutputsLost. The command has had its effects, so only a user repeats it.

// hasLostOutputs reports whether an ended task has failed only because its outputs were not uploaded.
func (t *task) hasLostOutputs() bool {
	return t.rec.State == taskFailed && t.rec.Reason == api.ReasonOutputsLost
}

// owesOutputs reports whether a task succeeds only if its outputs are uploaded.
func (t *task) owesOutputs() bool { return t.run != nil && len(t.class.spec.Outputs) > 0 }

// markOutputsUnconfirmed records that a task ends without its executor's last report, which alone confirms an upload.
func (s *state) markOutputsUnconfirmed(t *task) {
	s.editTask(t).NoOutputs = uint32(len(t.class.spec.Outputs))
}

// lostOutputsMessage returns the message of a task that has lost its outputs, from the one of its command and upload.
func lostOutputsMessage(message string) string {
	return "outputs were lost, although the command succeeded: " + message
}
