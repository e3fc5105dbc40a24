package sim

import (
	"bytes"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// deployID tells a deploy from that of an earlier job with the same name.
type deployID struct {
	job       string
	number    uint32
	createdAt int64
}

func idOfDeploy(d *record.Deploy) deployID { return deployID{d.Job, d.Number, d.CreatedAt} }

// observeVolumeWriter notes the deploy of a task whose command has started on persistent volumes.
func (c *checks) observeVolumeWriter(t *record.Task) {
	if t.GetRunningAt() == 0 || t.Run != "" {
		return
	}
	if d := c.w.journal.deploy(t.Job, t.Deploy); d != nil && c.specOf(d).IsStateful() {
		c.volumes.hasRun[idOfDeploy(d)] = true
	}
}

// checkDataKept checks that only a person rolls back a new version that has run on persistent volumes.
func (c *checks) checkDataKept(before, d *record.Deploy) {
	wasInProgress := before.GetState() == record.DeployState_DEPLOY_STATE_IN_PROGRESS
	isNewSpec := d.Kind == record.DeployKind_DEPLOY_KIND_UNSPECIFIED
	if !wasInProgress || !isNewSpec || d.EndedBy != "" || !c.volumes.hasRun[idOfDeploy(d)] {
		return
	}
	if d.State != record.DeployState_DEPLOY_STATE_ROLLING_BACK || c.specOf(d).Update.OnFailure == api.FailureRollsBack {
		return
	}
	back := c.w.journal.deploy(d.Job, c.w.journal.job(d.Job).GetStable())
	if back != nil && c.specOf(back).IsStateful() && !bytes.Equal(c.taskSpecOf(back), c.taskSpecOf(d)) {
		c.fail("only a person downgrades data: deploy %d of %s has run on its volumes, and rolls back: %s",
			d.Number, d.Job, d.Reason)
	}
}

// taskSpecOf returns the part of a deploy's spec that its tasks see.
func (c *checks) taskSpecOf(d *record.Deploy) []byte {
	spec := c.specOf(d).WithDefaults()
	spec.ClearInPlace()
	canonical, err := spec.Canonical()
	if err != nil {
		panic(err) // it has been stored
	}
	return canonical
}
