package executor

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/process"
)

// hookRetryDelay is the delay before a failed hook is retried.
const hookRetryDelay = time.Second

// runHooks runs all of the job's hooks in order, even if some fail. Failures are appended to the task's message and do
// not otherwise change its outcome.
func (t *task) runHooks(o *outcome) {
	env := o.hookEnv()
	for _, h := range t.definition.Spec.After {
		if problem := t.runHook(h, env); problem != "" {
			log.Printf("hook %s: %s", h.Name, problem)
			o.message += "; hook " + h.Name + ": " + problem
		}
	}
}

// hookEnv returns the environment variables that describe the outcome to hooks.
func (o *outcome) hookEnv() []string {
	return []string{
		"PERIGEE_EXIT_STATUS=" + strconv.Itoa(o.exitStatus()),
		"PERIGEE_MESSAGE=" + o.message,
		"PERIGEE_OUTCOME=" +
			map[agent.State]string{agent.Finished: "finished", agent.Failed: "failed", agent.Killed: "killed"}[o.state],
	}
}

// exitStatus returns the exit status of the main process, or 1 if it never ran.
func (o *outcome) exitStatus() int {
	if o.exit == nil {
		return 1
	}
	return o.exit.Code()
}

// runHook runs a hook until it succeeds, exhausts its retries or times out. It returns a description of the failure, or
// "".
func (t *task) runHook(h api.Hook, env []string) (problem string) {
	start := time.Now()
	t.budget.startStage(h.Timeout.Std(), start)
	if !t.budget.hasTimeLeft(start) {
		t.processes.set(h.Name, func(m *processEntry) {
			m.setExit(api.ProcessFailed, nil, "there was no time left to run it")
		})
		return "did not run, because the task had to end"
	}
	cannotStart := func(err error) string {
		t.processes.set(h.Name, func(m *processEntry) { m.setExit(api.ProcessFailed, nil, err.Error()) })
		return err.Error()
	}
	logs, logsErr := t.openLogs(h.Name)
	if logsErr != nil { // the task may have filled the disk, which the hook is to report or to clean up
		var err error
		if logs, err = process.DiscardLogs(); err != nil {
			return cannotStart(err)
		}
		t.activeLogs = append(t.activeLogs, logs)
		defer func() { problem = strings.TrimPrefix(problem+"; its output was dropped: "+logsErr.Error(), "; ") }()
	}
	stopInit, err := t.startSharedInit(logs)
	if err != nil {
		return cannotStart(err)
	}
	defer stopInit()
	c, cleanup, err := t.hookCommand(h, logs, env)
	if err != nil {
		return cannotStart(err)
	}
	defer cleanup()
	start = time.Now()
	for failures := 0; ; failures++ {
		p, err := t.children.Start(c)
		if err != nil {
			return cannotStart(err)
		}
		t.processes.set(h.Name, func(m *processEntry) {
			m.State, m.logs, m.Restarts = api.ProcessRunning, logs, failures
		})
		inTime := t.budget.wait(p.Done(), start, h.Timeout.Std())
		stuckErr := p.Kill(t.config.StuckTimeout) // also kills the rest of its process group
		exit, state := p.Exit(), api.ProcessFailed
		message := fmt.Sprintf("%s after %s", exit, api.Duration(roundDuration(time.Since(start))))
		switch {
		case stuckErr != nil:
			message = stuckErr.Error()
		case !inTime:
			message = fmt.Sprintf("killed: it was still running after %s",
				api.Duration(roundDuration(time.Since(start))))
		case exit.OK():
			state = api.ProcessFinished
		case failures < h.Retries:
			t.budget.wait(nil, time.Now(), hookRetryDelay)
			if t.budget.hasTimeLeft(time.Now()) {
				continue
			}
		}
		_ = t.killRemaining() // tearDown retries
		t.processes.set(h.Name, func(m *processEntry) { m.setExit(state, &exit, message) })
		if state == api.ProcessFinished {
			return ""
		}
		return withLastLine(message, logs)
	}
}

// hookPullTimeout is how long an agent may take to pull a hook's image. The hook's own timeout starts afterwards.
const hookPullTimeout = 10 * time.Minute

// hookCommand calls auxCommand for a hook, and cancels the image pull if it exceeds the task's stop budget.
func (t *task) hookCommand(
	h api.Hook, logs *process.Logs, env []string,
) (c process.Command, cleanup func(), err error) {
	if h.Image != "" {
		t.budget.startStage(hookPullTimeout, time.Now())
		defer func() { t.budget.startStage(h.Timeout.Std(), time.Now()) }()
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	done := make(chan struct{})
	go func() {
		defer close(done)
		c, cleanup, err = t.auxCommand(ctx, h.Name, h.Image, invocation{h.Command, h.Entrypoint, h.Args}, logs, env...)
	}()
	if !t.budget.wait(done, time.Now(), hookPullTimeout) {
		cancel(errors.New("timed out pulling its image"))
		<-done
	}
	return c, cleanup, err
}
