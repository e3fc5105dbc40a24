package sim

import (
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// addBefore gives a service an update.before, which may fail.
func addBefore(w *world, s *api.Spec) {
	b := behaviour{For: 1 + w.rng.IntN(20_000), Exit: pick(w, 0, 0, 0, 1)}
	s.Update.Before = &api.Before{
		Command: withBehaviour(w.plainSpec(s.Job, api.KindBatch), b).Command, Retries: w.rng.IntN(2),
		Timeout: pick(w, 0, seconds(w, 10, 60)), Resources: pick(w, nil, &api.Resources{CPUs: 0.3, Memory: api.GiB}),
	}
}

// checkBeforeWritten checks that exactly the deploys of new specs run update.before, and each of them once.
func (c *checks) checkBeforeWritten(old, d *record.Deploy) {
	isNewSpec := d.Kind == record.DeployKind_DEPLOY_KIND_UNSPECIFIED
	switch run := old.GetBefore().GetRun(); {
	case d.Before != nil && d.Of != 0:
		c.fail("update.before runs once: deploy %d of %s repeats that of deploy %d", d.Number, d.Job, d.Of)
	case run != "" && run != d.Before.GetRun():
		c.fail("update.before runs once: deploy %d of %s had run %s, and has %v", d.Number, d.Job, run, d.Before)
	case d.Before == nil && isNewSpec && c.specOf(d).Before() != nil, d.State == deploySucceeded && d.AwaitsBefore():
		c.fail("update.before comes first: deploy %d of %s is %v with %v", d.Number, d.Job, d.State, d.Before)
	}
}

// checkBefore checks that no instance runs a deploy, and no job turns to it, until its update.before has succeeded.
// The check of max_running covers that two never overlap.
func (c *checks) checkBefore() {
	journal := c.w.journal
	for _, t := range c.tasks.changed {
		d := journal.deploy(t.Job, t.Deploy)
		if d.GetBefore() == nil || t.State.Terminal() {
			continue
		}
		run, _ := journal.decoded[record.RunKey(api.PartKey(t.Job, api.BeforeTask), d.Before.Run)].(*record.Run)
		if d.AwaitsBefore() || run != nil && run.State != record.RunState_RUN_STATE_SUCCEEDED {
			c.fail("update.before comes first: %s is of deploy %d of %s, which has %v", t.Id, d.Number, d.Job, d.Before)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(c.deploys.jobs)) {
		if j := journal.job(key); j.GetStable() != 0 && journal.deploy(key, j.Deploy).AwaitsBefore() {
			c.fail("update.before comes first: %s has left deploy %d for %d", key, j.Stable, j.Deploy)
		}
	}
}

// checkBeforeAttempt reports whether a run is an update.before whose attempt had started, and checks that another
// attempt follows only as a retry, whatever ended this one.
func (c *checks) checkBeforeAttempt(before, after *record.Run) bool {
	ended := c.w.journal.task(before.Task)
	if !strings.HasSuffix(after.Job, api.PartKey("", api.BeforeTask)) || !ended.GetStarted() {
		return false
	}
	if after.Task != before.Task && after.Failures == before.Failures {
		c.fail("update.before runs once: run %s of %s repeats %s without a retry", after.Id, after.Job, ended.Id)
	}
	return true
}
