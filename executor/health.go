package executor

import (
	"fmt"
	"log"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/health"
	"github.com/perigee-sched/perigee/executor/process"
)

// mainChecker returns the health check of the main process, nil without one.
func (t *task) mainChecker(template process.Command) (*health.Checker, error) {
	spec := &t.definition.Spec
	if spec.Health == nil {
		return nil, nil
	}
	o := health.Options{Health: *spec.Health, Host: t.container.address, Command: template}
	if o.Host == "" { // in a bridge network, only the address that gets traffic counts
		o.Dial = t.dial
	}
	if spec.Ready != nil {
		o.Successes = spec.Ready.Successes
	}
	return t.newChecker(o)
}

// newChecker adds the options that all of the task's checks share.
func (t *task) newChecker(o health.Options) (*health.Checker, error) {
	o.Ports, o.Children, o.AfterCheck = t.listenPorts(), t.children, releaseGarbage
	if c := o.Health.Command; c != nil {
		if err := (invocation{line: c.Command, entrypoint: c.Argv()}).apply(&o.Command, nil); err != nil {
			return nil, fmt.Errorf("health.command: %w", err)
		}
	}
	return health.NewChecker(o)
}

func (t *task) reportHealth(v health.Verdict) {
	r := api.Report{Phase: api.PhaseRun, Successes: v.Successes, Failures: v.Failures, Check: v.CheckError}
	if !v.ReportHealth {
		log.Printf("not healthy yet: %s", v.CheckError)
		t.report(agent.Running, r, "")
		return
	}
	log.Printf("healthy: %v %s", v.Healthy, v.FailReason)
	t.reportStatus(agent.Status{State: agent.Running, Message: v.FailReason, Healthy: &v.Healthy}, r)
	t.releaseIdleMemory()
}
