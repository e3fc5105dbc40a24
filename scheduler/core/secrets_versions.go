package core

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/rotation"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// This file gathers the inputs of package rotation, and records the versions that a job has rejected.

// RolledOut returns the stored secrets whose new versions a spec rolls out, by name.
func (find SecretFinder) RolledOut(spec *api.Spec) (all []rotation.Secret) {
	uses, _ := find.Resolve(spec, nil)
	lastChanged := map[string]SecretUse{}
	for name, use := range uses {
		if RollsOut(spec, spec.Secrets[name]) && use.setIn >= lastChanged[use.Name].setIn {
			lastChanged[use.Name] = use
		}
	}
	for name, use := range lastChanged {
		all = append(all, rotation.Secret{Name: name, Newest: use.Version, ChangedIn: use.setIn,
			ChangedAt: SecretVersion(find(name), use.setIn).GetAt()})
	}
	slices.SortFunc(all, func(a, b rotation.Secret) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Rotation returns the state of a job with these deploys for package rotation.
func (find SecretFinder) Rotation(job *record.Job, deploys []*record.Deploy) rotation.Job {
	out := rotation.Job{Deploys: deploys, Rejected: job.RejectedSecrets}
	out.Exists = func(name string, version uint32) bool { return SecretVersion(find(name), version) != nil }
	for _, d := range deploys {
		if d.Number == job.Deploy {
			out.Current = d
		}
	}
	return out
}

func (s *state) findSecret(name string) *record.Secret { return s.secretByName[name] }

func (s *state) rotationOf(j *job) rotation.Job {
	return SecretFinder(s.findSecret).Rotation(j.rec, j.deployRecords())
}

func (s *state) rolledOutSecrets(cl *class) []rotation.Secret {
	if !cl.rollsSecrets {
		return nil
	}
	return SecretFinder(s.findSecret).RolledOut(cl.spec)
}

func (j *job) deployRecords() []*record.Deploy {
	all := make([]*record.Deploy, len(j.deploys))
	for i, d := range j.deploys {
		all[i] = d.rec
	}
	return all
}

// stableRecord returns the record of the last successful deploy, or nil.
func (j *job) stableRecord() *record.Deploy {
	return j.deploy(j.rec.Stable).record()
}

func (j *job) rejections() rotation.Rejections { return j.rec.RejectedSecrets }

func (s *state) setRejections(j *job, next rotation.Rejections) {
	if !next.Equal(j.rejections()) {
		s.editJob(j).RejectedSecrets = next
	}
}

// recordSecretOutcome updates a job's rejections for the new state of a deploy.
func (s *state) recordSecretOutcome(j *job, d *deploy) {
	if len(d.rec.Secrets) == 0 || d.rec.State == deploySuperseded {
		return
	}
	if j.rec.Deploy == j.rec.Stable {
		s.setRejections(j, j.rejections().Accept(j.target().rec, j.deployRecords()))
	}
	if d.rec.State != deploySucceeded {
		s.rejectSecretsOf(j, d)
	}
}

// rejectSecretsOf records that a deploy has failed or is being undone, if its purpose was to change secrets.
func (s *state) rejectSecretsOf(j *job, d *deploy) {
	isRetry := d.rec.Kind == record.DeployKind_DEPLOY_KIND_ROLLBACK && d.rec.Origin != 0
	if d.rec.Kind != record.DeployKind_DEPLOY_KIND_SECRET && !isRetry {
		return
	}
	// Without a successful deploy, no version is known to be better, unless the job has returned to one.
	back := cmp.Or(j.stableRecord(), j.target().rec)
	s.setRejections(j, j.rejections().Reject(d.rec, back, d.rec.WasEndedByPerson()))
}
