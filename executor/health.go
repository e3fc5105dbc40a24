package executor

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"sync"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/health"
	"github.com/perigee-sched/perigee/executor/process"
)

// mainChecks are the health check and the readiness check of the main process. Every update has the state of both.
type mainChecks struct {
	t             *task
	health, ready mainCheck
	ports         *health.PortWatcher // nil without published ports

	mu        sync.Mutex // keeps updates in the order of the verdicts
	isDecided bool       // some check has passed, or has failed the task

	awaitsTrial bool          // of the signals of on_change
	trialWait   string        // why that cannot begin
	passed      chan struct{} // closed when the checks first allow serving
}

type mainCheck struct {
	checker   *health.Checker // nil if the job has no such check
	last      health.Verdict  // as reported
	successes int             // with which it has passed; 0 until then
}

func (c *mainCheck) allowsServing() bool { return c.checker == nil || c.last.Healthy }

func (t *task) newMainChecks(template process.Command) (c *mainChecks, err error) {
	spec := &t.definition.Spec
	c = &mainChecks{t: t, ports: t.newPortWatcher(), passed: make(chan struct{}),
		awaitsTrial: spec.HasChecks() && len(t.trialSignals()) > 0}
	o := health.Options{Host: t.container.address, Command: template, IsSkipped: t.isHealthSkipped}
	if o.Host == "" { // in a bridge network, only the address that gets traffic counts
		o.Dial = t.dial
	}
	if spec.Ready != nil {
		o.Successes = spec.Ready.Successes
	}
	if spec.Health != nil {
		o.Health = *spec.Health
		c.health.checker, err = t.newChecker(o)
	}
	if err == nil && spec.Ready.HasCheck() {
		o.Health, o.IsReadiness = *spec.Ready.Check(), true
		c.ready.checker, err = t.newChecker(o)
	}
	return c, err
}

// run checks p until ctx is done, and calls fail if the task must end.
func (c *mainChecks) run(ctx context.Context, p *process.Process, fail context.CancelCauseFunc) {
	var running sync.WaitGroup
	if c.ports != nil {
		running.Go(func() { c.ports.Run(ctx) })
	}
	if c.awaitsTrial {
		running.Go(func() { c.trySignals(ctx, p) })
	}
	for _, check := range []*mainCheck{&c.health, &c.ready} {
		if check.checker == nil {
			continue
		}
		check.checker.RunBeside(p)
		running.Go(func() {
			reason := check.checker.Run(ctx, func(v health.Verdict) { c.report(check, v) })
			if reason != "" {
				fail(&abortError{message: reason})
			}
		})
	}
	running.Wait()
}

// trySignals runs the trial of p once the checks have passed, and then reports them.
func (c *mainChecks) trySignals(ctx context.Context, p *process.Process) {
	select {
	case <-c.passed:
	case <-ctx.Done():
		return
	}
	update := func(awaitsTrial bool, reason string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.awaitsTrial, c.trialWait = awaitsTrial, reason
		c.sendLocked()
	}
	if c.t.trySignalsWhenHandled(ctx, p, func(reason string) { update(true, reason) }) {
		update(false, "")
	}
}

// report takes the verdict of a check.
func (c *mainChecks) report(check *mainCheck, v health.Verdict) {
	c.mu.Lock()
	defer c.mu.Unlock()
	check.last, c.isDecided = v, c.isDecided || v.ReportHealth
	if v.ReportHealth && v.Healthy {
		check.successes = v.Successes
		if c.ports != nil {
			c.ports.Check() // so that an unreachable port is known before the deploy succeeds
		}
	}
	log.Printf("check: %s", cmp.Or(v.CheckError, "passed"))
	c.sendLocked()
}

// sendLocked puts the decision into Mesos's healthy field, which the master remembers and all schedulers act on, and
// the details into the report.
func (c *mainChecks) sendLocked() {
	passes := c.isDecided && c.health.allowsServing() && c.ready.allowsServing()
	if passes && !isClosed(c.passed) {
		close(c.passed)
	}
	if passes && c.awaitsTrial {
		if c.trialWait != "" { // it is like a readiness check that fails
			c.t.reportStatus(agent.Status{State: agent.Running},
				api.Report{Phase: api.PhaseRun, ReadyFailures: 1, ReadyCheck: c.trialWait})
		}
		return
	}
	s := agent.Status{State: agent.Running, Message: c.health.last.FailReason}
	if c.isDecided {
		s.Healthy = &passes
	}
	c.t.reportStatus(s, api.Report{
		Phase: api.PhaseRun, Successes: c.health.successes,
		Failures: c.health.last.Failures, Check: c.health.last.CheckError,
		ReadyFailures: c.ready.last.Failures, ReadyCheck: c.ready.last.CheckError,
	})
	if passes && !isClosed(c.t.mainReady) {
		close(c.t.mainReady)
	}
	c.t.releaseIdleMemory()
}

// newChecker adds the options that all of the task's checks share.
func (t *task) newChecker(o health.Options) (*health.Checker, error) {
	o.Ports, o.Children, o.AfterCheck = t.listenPorts(), t.children, releaseGarbage
	isPrivate := t.definition.Spec.PortMappings[o.Health.Port()].Private
	if o.Health.PortNumber() != 0 || isPrivate { // it gets no traffic, so it may be bound to loopback in any network
		o.Host, o.Dial = "", t.dial
	}
	field := "health"
	if o.IsReadiness {
		field = "ready"
	}
	if c := o.Health.Command; c != nil {
		if err := (invocation{line: c.Command, entrypoint: c.Args}).apply(&o.Command, nil); err != nil {
			return nil, fmt.Errorf("%s.command: %w", field, err)
		}
	}
	return health.NewChecker(o)
}
