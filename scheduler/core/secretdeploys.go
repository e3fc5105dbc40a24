package core

import (
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// rollSecrets deploys new secret versions for a service that has opted in. It tries each version once: a failed deploy
// rolls back to the previous versions.
func (ds *deploys) rollSecrets(j *job) {
	if j.gone || j.rec.Removing || j.kind() != api.KindService || !j.target().class.rollsSecrets || ds.mayRollBack(j) ||
		ds.activeStop(api.WorkDeploys) != nil || j.beforeRollout() != nil || j.target().rec.AwaitsBefore() {
		return
	}
	if j.hasNewerVolumes() { // only a user may return them to the job's version
		return
	}
	spec := j.target().class.spec
	uses, _ := SecretFinder(ds.secrets.find).Resolve(spec, nil)
	for _, name := range slices.Sorted(maps.Keys(uses)) {
		use := uses[name]
		// Released versions reused the numbers of a removed secret, so a deploy that is older than the value has not
		// tried it. The newest deploy counts regardless, since a leader's clock may be behind.
		setAt := versionOf(ds.secrets.find(use.Name), use.setIn).GetAt()
		tried := func(d *deploy) bool {
			pinned := d.rec.Secrets[use.Name]
			return !d.rec.AwaitsBefore() && pinned >= use.setIn &&
				(d.rec.CreatedAt >= setAt || d == j.latest() && pinned == use.Version)
		}
		if !RollsOut(spec, spec.Secrets[name]) || slices.ContainsFunc(j.deploys, tried) {
			continue
		}
		newest := versionOf(ds.secrets.find(use.Name), use.Version)
		notes := Notes{Author: newest.By, Message: fmt.Sprintf("secret %s has version %d", use.Name, newest.Number)}
		ds.redeploy(j, j.target(), record.DeployKind_DEPLOY_KIND_SECRET, notes, newest.By, &record.Rollout{})
		return // the deploy pins the newest versions of all its secrets
	}
}

// mayRollBack reports whether the job's deploy may still be rolled back, which another deploy would prevent: it is in
// progress, keeps its old set, or belongs to a group whose later members may fail.
func (ds *deploys) mayRollBack(j *job) bool {
	return j.rollout != nil && !j.rollout.rec.AwaitsResume || ds.isInActiveGroup(j)
}
