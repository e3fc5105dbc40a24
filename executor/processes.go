package executor

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/agent"
)

// runProcesses runs the setup commands, then the main process and its sidecars, until all have ended.
func (t *task) runProcesses(ctx context.Context) (o outcome) {
	if t.needsSharedInit() {
		stopInit, err := t.startSharedInit(t.logs)
		if err != nil {
			return t.errorOutcome(ctx, err)
		}
		defer stopInit()
	}
	if o := t.runSetup(ctx); o != nil {
		return *o
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer t.watchUsage()()
	sidecars, err := t.startSidecars(ctx, fail)
	defer func() {
		t.overruleIfTerminated(&o)
		t.reportMainExit(&o)
		if countLive(sidecars) > 0 {
			t.reportBeforeSidecarsStop(o)
		}
		o.downSidecars = t.stopSidecars(sidecars)
	}()
	if err != nil {
		return t.errorOutcome(ctx, err)
	}
	if o = t.runMain(ctx); o.state == agent.Finished {
		if err := joinSidecars(ctx, sidecars); err != nil {
			exit := o.exit
			if o = t.errorOutcome(ctx, err); o.state == agent.Killed {
				o.message = "stopped before all sidecars had finished"
			}
			o.exit = exit
		}
	}
	return o
}

// reportMainExit reports that the main process of a service has ended, so that it gets no more requests while its
// sidecars stop, its hooks run, its leases are revoked and its files are uploaded.
func (t *task) reportMainExit(o *outcome) {
	spec := &t.definition.Spec
	hasOtherProcesses := len(spec.Sidecars)+len(spec.After) > 0
	callsOtherSystems := t.definition.Upload != nil || len(spec.SecretsIn(api.StoreVault)) > 0
	if spec.Kind != api.KindService || !(hasOtherProcesses || callsOtherSystems) {
		return
	}
	r := api.Report{Phase: api.PhaseStop}
	o.addExitTo(&r)
	t.report(agent.Killing, r, o.message)
}
