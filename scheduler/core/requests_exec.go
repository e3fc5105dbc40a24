package core

import (
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// PermitExec allows a user to run a command inside of a task. It changes nothing but the audit log.
type PermitExec struct {
	Task    string
	Command []string
	Process string // "" for the main one
	Reason  string
}

func (PermitExec) cost() int                       { return 1 }
func (op PermitExec) subject(rq *requests) subject { return rq.taskSubject(op.Task) }

func (op PermitExec) apply(rq *requests) (Result, *Error) {
	t := rq.taskByID[op.Task]
	switch {
	case t == nil:
		return Result{}, &Error{Kind: NotFound, Detail: "there is no task " + op.Task}
	case !t.live():
		return Result{}, conflict("task %s has already ended: %s", op.Task, record.StateName(t.rec.State))
	case t.rec.State == taskUnreachable:
		return Result{}, conflict("the agent of task %s, %s, is unreachable", op.Task, t.rec.Host)
	case t.rec.State != taskRunning && t.rec.State != taskKilling:
		return Result{}, conflict("task %s is not running yet: it is %s", op.Task, record.StateName(t.rec.State))
	}
	rq.note("command", truncateAudit(secret.MaskText(commandLine(op.Command))))
	if op.Process != "" {
		rq.note("process", op.Process)
	}
	rq.noteReason(op.Reason, 0)
	return Result{Job: t.job.rec.Key, Task: op.Task, Changed: true}, nil
}

// commandLine returns the command with shell quoting.
func commandLine(command []string) string {
	words := make([]string, len(command))
	for i, word := range command {
		if words[i] = word; word == "" || strings.ContainsAny(word, " \t\n'\"\\$&|;<>()*?[]#~`!{}") {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}

// MessageExecutor sends a framework message to an executor. Mesos may drop it silently.
type MessageExecutor struct {
	Agent, Executor string
	Data            []byte
}

func (MessageExecutor) isCall() {}
