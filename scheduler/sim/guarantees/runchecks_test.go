package guarantees

import (
	"slices"
	"strings"
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/scheduler/events/cloudevent"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const retryDelay = 40 * time.Second

var (
	finalTypes = []string{"task.finished", "task.failed", "task.killed", "task.lost",
		"run.succeeded", "run.failed", "run.cancelled"}
	typeOfResult = map[mesosapi.TaskState]string{
		finished: "task.finished", faulted: "task.failed", killed: "task.killed",
	}
)

func (b *batch) require(holds bool, guarantee int, message string) {
	if !holds {
		b.w.fail(violation{guarantee, message})
	}
}

func (b *batch) countReported(result mesosapi.TaskState) int {
	return count(b.attempts, func(a *attempt) bool { return a.hasReported(result) })
}

// checkStart checks that a command may start.
func (b *batch) checkStart(a *attempt) {
	b.require(b.countReported(finished) == 0, 8, "a command that has succeeded runs again")
	b.require(b.countReported(faulted) <= b.state.retries, 8, "a command that has failed runs again without a retry")
	b.require(!b.isCancelled, 8, "a command starts after a cancellation")
	for _, earlier := range b.attempts {
		b.require(earlier == a || earlier.hasEnded, 8, "two attempts run at once")
		if earlier.hasReported(faulted) {
			failedAt := time.UnixMilli(b.finalEvent("task.", earlier.id.Value).At)
			b.require(b.w.since(failedAt) >= retryDelay, 8, "a retry skips its delay")
		}
	}
}

func (b *batch) checkEnd() {
	for _, e := range b.events {
		if e.Job == batchKey && e.Task != "" {
			b.finalEvent("task.", e.Task)
		}
	}
	for _, a := range b.attempts {
		if a.isReported {
			b.checkResult(a)
		}
	}
	switch end := b.finalEvent("run.", b.run.Task).Type; {
	case b.countReported(finished) > 0:
		b.require(end == "run.succeeded", 8, "a success is forgotten")
		b.require(string(b.run.Values) == runValues, 8, "the values of a success are lost")
	case b.isCancelled:
		b.require(end == "run.cancelled", 8, "a cancellation is forgotten")
	default:
		b.require(end == "run.failed", 8, "a run without a successful command does not fail")
		b.require(b.countReported(faulted)+b.crashes > b.state.retries, 8, "an interruption uses up a retry")
	}
}

func (b *batch) checkResult(a *attempt) {
	end := b.finalEvent("task.", a.id.Value)
	b.require(end.Type == typeOfResult[a.result], 8, "a task does not end with its outcome")
	if a.exitStatus != nil {
		status := cloudevent.New("", "", end).Data.ExitCode
		b.require(status != nil && int(*status) == *a.exitStatus, 8, "the final event lacks the exit status")
	}
}

// finalEvent returns the one event that ends a task, or the run that had it last.
func (b *batch) finalEvent(typePrefix, task string) *record.Event {
	isFinal := func(e *record.Event) bool {
		return e.Task == task && strings.HasPrefix(e.Type, typePrefix) && slices.Contains(finalTypes, e.Type)
	}
	b.require(count(b.events, isFinal) == 1, 9, "there is not exactly one final event "+typePrefix+"*")
	return find(b.events, isFinal)
}
