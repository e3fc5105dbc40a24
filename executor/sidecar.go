package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/execserver"
	"github.com/perigee-sched/perigee/executor/health"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/retry"
)

// sidecar supervises a process that runs alongside the main one, and restarts it according to its policy.
type sidecar struct {
	api.Sidecar
	t      *task
	policy restartPolicy
	fail   context.CancelCauseFunc // ends the task
	logs   *process.Logs
	last   *process.Process // nil until one has started

	ctx        context.Context // done when the sidecar must stop
	cancel     context.CancelFunc
	startedAt  time.Time // first start
	started    bool
	restarts   int
	fatal      bool          // it cannot start on this agent, and has failed the task
	ready      chan struct{} // closed when the next process may start
	done       chan struct{} // closed when it will not run again
	downReason string        // why it was not running when it was stopped; "" if it was running
}

// startSidecars starts the job's sidecars in order, each once the previous one is ready. It returns the started
// sidecars even with an error, which means that one failed or ctx is done.
func (t *task) startSidecars(ctx context.Context, fail context.CancelCauseFunc) (sidecars []*sidecar, err error) {
	for _, spec := range t.definition.Spec.Sidecars {
		s := &sidecar{Sidecar: spec, t: t, policy: restartPolicy{spec: spec}, fail: fail, startedAt: time.Now(),
			ready: make(chan struct{}), done: make(chan struct{})}
		s.logs, err = t.openLogs(s.Name)
		if err != nil {
			return sidecars, err
		}
		s.ctx, s.cancel = context.WithCancel(context.Background())
		sidecars = append(sidecars, s)
		go s.run()
		select {
		case <-s.ready:
		case <-ctx.Done():
			return sidecars, context.Cause(ctx)
		}
	}
	t.budget.reserveFor(countLive(sidecars))
	return sidecars, nil
}

// countLive returns the number of sidecars that are running or will restart.
func countLive(sidecars []*sidecar) (n int) {
	for _, s := range sidecars {
		select {
		case <-s.done:
		default:
			n++
		}
	}
	return n
}

// joinSidecars waits for the sidecars that have work to finish after the main process.
func joinSidecars(ctx context.Context, sidecars []*sidecar) error {
	for _, s := range sidecars {
		if s.OnExit != api.ExitJoins {
			continue
		}
		select {
		case <-s.done:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// stopSidecars stops the sidecars in reverse order. It returns a suffix for the task's message that lists the sidecars
// that were not running.
func (t *task) stopSidecars(sidecars []*sidecar) (suffix string) {
	start := time.Now()
	for i, s := range slices.Backward(sidecars) {
		remaining, waiting := t.definition.Spec.Stop.Grace.Std()-time.Since(start), countLive(sidecars[:i])
		t.budget.reserveFor(waiting)
		t.budget.startStage(remaining-reservedTime(remaining, waiting), time.Now())
		s.cancel()
		<-s.done
		if s.downReason != "" {
			suffix = "; sidecar " + s.Name + " was not running: " + s.downReason + suffix
		}
	}
	return suffix
}

// run runs and restarts the process until the sidecar is stopped or its policy allows no further restart.
func (s *sidecar) run() {
	defer close(s.done)
	for {
		start := time.Now()
		exit, message := s.runOnce()
		if s.fatal {
			log.Printf("sidecar %s: %s", s.Name, message)
			s.recordExit(api.ProcessFailed, exit, message)
			return
		}
		if s.ctx.Err() != nil {
			s.recordExit(api.ProcessStopped, exit, message)
			return
		}
		log.Printf("sidecar %s: %s", s.Name, message)
		action, wait := s.policy.onExit(exit != nil && exit.OK(), time.Since(start))
		if action == actionRestart && s.Health != nil && !s.isReady() &&
			time.Since(s.startedAt)+wait >= s.Health.Startup.Std() {
			if action = actionEndTask; exit != nil {
				message = fmt.Sprintf("not healthy within %s of its start: %s", s.Health.Startup, message)
			}
		}
		switch {
		case action == actionRestart:
			s.recordExit(api.ProcessRestarting, exit, message)
			if !s.awaitLastExit() || !s.awaitRestart(wait) {
				if exit == nil || !exit.OK() {
					s.downReason = withLastLine(message, s.logs)
				}
				s.t.processes.set(s.Name, func(m *processEntry) { m.State = api.ProcessStopped })
				return
			}
			s.killDaemons(exit == nil)
			s.restarts++
			s.t.processes.set(s.Name, func(m *processEntry) { m.Restarts = s.restarts })
			continue
		case exit != nil && exit.OK():
			s.recordExit(api.ProcessFinished, exit, message)
		default:
			s.recordExit(api.ProcessFailed, exit, message)
		}
		if action == actionEndTask {
			if exit != nil && exit.OK() {
				message += ", and the task ends with it"
			}
			s.fail(&abortError{message: "sidecar " + s.Name + ": " + message, logs: s.logs})
		} else if !s.isReady() {
			close(s.ready)
		}
		return
	}
}

// awaitLastExit waits for a process that has outlasted SIGKILL, so that such processes do not pile up. It reports false
// if the sidecar is stopped meanwhile.
func (s *sidecar) awaitLastExit() bool {
	if s.last == nil {
		return true
	}
	select {
	case <-s.last.Done():
		return true
	case <-s.ctx.Done():
		return false
	}
}

// awaitRestart waits for a backoff, and reports false if the sidecar is stopped meanwhile. The sidecar may have failed
// for lack of the main process, so the backoff shrinks to its minimum when that first passes its checks.
func (s *sidecar) awaitRestart(backoff time.Duration) bool {
	earliest := time.Now().Add(s.Restart.Min.Std())
	var mainReady <-chan struct{}
	if !isClosed(s.t.mainReady) {
		mainReady = s.t.mainReady
	}
	select {
	case <-time.After(backoff):
		return true
	case <-mainReady:
		return retry.Sleep(s.ctx, time.Until(earliest)) == nil
	case <-s.ctx.Done():
		return false
	}
}

// watchRecovery reports that a restarted process has stayed up for a time, unless ctx is done first.
func (s *sidecar) watchRecovery(ctx context.Context, uptime time.Duration) {
	if retry.Sleep(ctx, uptime) == nil {
		s.t.processes.set(s.Name, func(m *processEntry) { m.Recovered = true })
	}
}

func (s *sidecar) isReady() bool { return isClosed(s.ready) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// recordExit records how the last process ended. exit is nil if it did not start, or was unhealthy.
func (s *sidecar) recordExit(state api.ProcessState, exit *process.Exit, message string) {
	s.t.processes.set(s.Name, func(m *processEntry) {
		m.setExit(state, exit, message)
		m.Failures = s.policy.failures
		m.Recovered = false
	})
}

func (m *processEntry) setExit(state api.ProcessState, exit *process.Exit, message string) {
	m.State, m.ExitCode, m.Message = state, nil, message
	m.Check, m.CheckFailures = "", 0
	if exit != nil {
		code := exit.Code()
		m.ExitCode = &code
	}
}

// runOnce runs the process until it exits, becomes unhealthy or is stopped. It returns the exit status and a
// description. The status is nil if the process did not start or was unhealthy.
func (s *sidecar) runOnce() (*process.Exit, string) {
	c, cleanup, err := s.t.auxCommand(s.ctx, s.Name, s.Image, invocation{s.Command, s.Entrypoint, s.Args}, s.logs)
	if err != nil {
		if guestErr := new(guestError); !s.started && s.ctx.Err() == nil && errors.As(err, &guestErr) {
			s.fatal = true
			// It may work on another agent.
			s.fail(&abortError{message: "sidecar " + s.Name + ": " + err.Error(), logs: s.logs})
		}
		return nil, err.Error()
	}
	defer cleanup()
	start := time.Now()
	if !s.started { // an agent may have taken long to pull an image
		s.started, s.startedAt = true, start
	}
	c.Name = s.Name
	c.Env = append(c.Env, startVariable+"="+s.startID(s.restarts))
	p, err := s.t.children.Start(c)
	if err != nil {
		return nil, err.Error()
	}
	log.Printf("started sidecar %s as process %d", s.Name, p.Pid)
	s.last = p
	c = beside(c, p)
	s.t.siblings.Store(s.Name, execserver.Sibling{Command: c, Done: p.Done()})
	defer s.t.siblings.Delete(s.Name)
	ctx, unhealthy := context.WithCancelCause(s.ctx)
	var checks sync.WaitGroup
	defer checks.Wait()
	defer unhealthy(nil)
	state := api.ProcessRunning
	switch {
	case s.Health != nil:
		if !s.isReady() {
			state = api.ProcessStarting
		}
		checks.Go(func() {
			if reason := s.watchHealth(ctx, c); reason != "" {
				unhealthy(errors.New(reason))
			}
		})
	case s.OnExit != api.ExitNext && !s.isReady():
		close(s.ready)
	}
	s.t.processes.set(s.Name, func(m *processEntry) { m.State, m.logs = state, s.logs })
	if s.policy.failures > 0 {
		checks.Go(func() { s.watchRecovery(ctx, s.policy.recoveryTime()) })
	}
	select {
	case <-p.Done():
		_ = p.Signal(syscall.SIGKILL) // leftover children could hold ports that a restart needs
		exit := p.Exit()
		return &exit, fmt.Sprintf("%s after %s", exit, api.Duration(roundDuration(time.Since(start))))
	case <-ctx.Done():
	}
	message := s.t.terminate(p)
	if s.ctx.Err() == nil {
		return nil, context.Cause(ctx).Error()
	}
	exit := p.Exit()
	return &exit, message
}

// watchHealth runs health checks until ctx is done. It returns the reason to stop the process, or "".
func (s *sidecar) watchHealth(ctx context.Context, template process.Command) string {
	o := health.Options{Health: *s.Health, Dial: s.t.dial, Command: template}
	if !s.isReady() {
		o.Health.Startup = max(s.Health.Startup-api.Duration(time.Since(s.startedAt)), 1)
	}
	checker, err := s.t.newChecker(o)
	if err != nil {
		return err.Error()
	}
	startupFailure := ""
	reason := checker.Run(ctx, func(v health.Verdict) {
		if v.FailReason != "" && !s.isReady() { // it may have been started several times
			startupFailure = fmt.Sprintf("not healthy within %s of its start, last: %s", s.Health.Startup, v.CheckError)
		}
		s.t.processes.set(s.Name, func(m *processEntry) { m.Check, m.CheckFailures = v.CheckError, v.Failures })
		if !v.ReportHealth || !v.Healthy {
			return
		}
		s.t.processes.set(s.Name, func(m *processEntry) { m.State = api.ProcessRunning })
		if !s.isReady() {
			close(s.ready)
		}
	})
	return cmp.Or(startupFailure, reason)
}
