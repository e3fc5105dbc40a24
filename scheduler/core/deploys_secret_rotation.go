package core

import (
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/group"
	"github.com/perigee-sched/perigee/scheduler/core/rotation"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// rollSecrets deploys new secret versions for a service that has opted in. It tries each version once: a failed deploy
// rolls back to the previous versions.
func (ds *deploys) rollSecrets(j *job) {
	if j.gone {
		return
	}
	secret, isDue := ds.dueSecret(j)
	wait := ""
	if isDue {
		wait = j.describeSecretWait(secret)
	}
	if wait != j.rec.SecretWait {
		ds.editJob(j).SecretWait = wait
	}
	if !isDue || wait != "" || ds.activeStop(api.WorkDeploys) != nil {
		return
	}
	by := SecretVersion(ds.secrets.find(secret.Name), secret.Newest).By
	notes := Notes{Author: by, Message: fmt.Sprintf("secret %s has version %d", secret.Name, secret.Newest)}
	ds.redeploy(j, j.target(), record.DeployKind_DEPLOY_KIND_SECRET, notes, by, &record.Rollout{})
}

// dueSecret returns the first secret that needs a deploy, unless another deploy has to end first.
func (ds *deploys) dueSecret(j *job) (rotation.Secret, bool) {
	if j.rec.Removing || !j.target().class.rollsSecrets {
		return rotation.Secret{}, false
	}
	if ds.mayRollBack(j) || j.beforeRollout() != nil {
		return rotation.Secret{}, false
	}
	secrets := ds.rolledOutSecrets(j.target().class)
	if i := slices.IndexFunc(secrets, ds.rotationOf(j).IsDue); i >= 0 {
		return secrets[i], true
	}
	return rotation.Secret{}, false
}

// describeSecretWait returns why only a person may deploy the job's current spec again, or "".
func (j *job) describeSecretWait(secret rotation.Secret) string {
	var cause string
	switch current := j.target().rec; {
	case current.AwaitsBefore(), rotation.IsStopped(current, j.stableRecord()):
		cause = fmt.Sprintf("deploy %d %s", current.Number, group.DescribeOutcome(current.State))
	case j.hasNewerVolumes():
		cause = "a later deploy has opened its volumes"
	default:
		return ""
	}
	return fmt.Sprintf("version %d of secret %s waits, since %s: deploy the job or roll it back",
		secret.Newest, secret.Name, cause)
}

// checkSecretsExist returns an error if a deploy has a version of a secret that is no longer stored.
func (ds *deploys) checkSecretsExist(d *deploy) *Error {
	for _, name := range slices.Sorted(maps.Keys(d.rec.Secrets)) {
		if version := d.rec.Secrets[name]; SecretVersion(ds.secrets.find(name), version) == nil {
			return conflict("deploy %d of %s has version %d of secret %s, which is no longer kept: "+
				"set that value again", d.rec.Number, d.rec.Job, version, name)
		}
	}
	return nil
}

// startRollback starts the deploy of a person's rollback. repeated has the secrets of the failed rollback that it
// continues, or is nil.
func (ds *deploys) startRollback(j *job, to *deploy, repeated *record.Deploy, notes Notes, actor string) Result {
	state := ds.rotationOf(j)
	state.Repeated = repeated
	again := redeployment{source: to, kind: record.DeployKind_DEPLOY_KIND_ROLLBACK, isRepeat: repeated != nil,
		secrets: state.ForRollback(to.rec, ds.rolledOutSecrets(to.class))}
	if repeated.GetKind() == record.DeployKind_DEPLOY_KIND_ROLLBACK {
		again.origin = repeated.Origin
	}
	if state.ChangesOnlySecrets(to.rec) {
		again.origin = rotation.Origin(state.Current)
		ds.setRejections(j, j.rejections().Reject(state.Current, to.rec, true))
	}
	return ds.startRedeployment(j, again, notes, actor, &record.Rollout{})
}

// mayRollBack reports whether the job's deploy may still be rolled back, which another deploy would prevent: it is in
// progress, keeps its old set, or belongs to a group whose later members may fail.
func (ds *deploys) mayRollBack(j *job) bool {
	return j.rollout != nil && !j.rollout.rec.AwaitsResume || ds.isInActiveGroup(j)
}
