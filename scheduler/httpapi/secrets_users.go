package httpapi

import (
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// usersOf returns the jobs visible to the caller that use a stored secret, or the given fields of it.
func (s *handlerDeps) usersOf(c *caller, v *engine.View, secret string, fields ...string) []api.SecretUser {
	users := []api.SecretUser{}
	team, _, _ := strings.Cut(secret, "/")
	v.Jobs(team+"/", func(r *record.Job) bool {
		if !strings.HasPrefix(r.Key, team+"/") {
			return false
		}
		if c.sees(r.Key) {
			if u := s.useOf(v, r, secret, fields); u != nil {
				users = append(users, *u)
			}
		}
		return true
	})
	return users
}

// repositoriesOf returns the fields of a stored secret that Git repositories use, by repository.
func (s *handlerDeps) repositoriesOf(secret string) map[string][]string {
	if s.Repositories == nil {
		return nil
	}
	return s.Repositories.SecretUsers(secret)
}

// checkRepositoryUse returns an error if a repository uses an existing field that is about to be removed from a secret.
// Core does the same for jobs, but does not know the settings of repositories.
func (s *handlerDeps) checkRepositoryUse(
	c *caller, v *engine.View, secret string, isRemoved func(field string) bool,
) error {
	all := s.repositoriesOf(secret)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, field := range all[name] {
			if _, ok := core.SecretFinder(v.Secret).Field(secret, field); ok && isRemoved(field) {
				user := "a repository"
				if s.seesRepository(c, v, name) {
					user = "the repository " + name
				}
				return newProblem(http.StatusConflict, "%s uses the field %s of the secret %s: "+
					"an operator changes that in repositories.file, or repeat this with force (--force)",
					user, field, secret).withKind("conflict")
			}
		}
	}
	return nil
}

// useOf returns how a job uses a secret, or some of its fields, nil if it does not.
func (s *handlerDeps) useOf(v *engine.View, r *record.Job, secret string, fields []string) *api.SecretUser {
	d := v.Deploy(r.Key, r.Deploy)
	spec := s.specs.Get(d)
	if spec == nil || len(spec.Spec.Secrets) == 0 && path.Base(secret) != core.LoginsSecret {
		return nil
	}
	u := &api.SecretUser{Job: r.Key, Versions: []uint32{}}
	uses, _ := core.SecretFinder(v.Secret).Resolve(&spec.Spec, d.Secrets)
	if path.Base(secret) == core.LoginsSecret {
		uses = core.SecretFinder(v.Secret).ResolveAll(&spec.Spec, d.Secrets)
	}
	for name, use := range uses {
		if use.Name != secret || len(fields) > 0 && !slices.Contains(fields, use.Field) {
			continue
		}
		u.Fields = append(u.Fields, use.Field)
		u.Deploys = u.Deploys || core.RollsOut(&spec.Spec, spec.Spec.Secrets[name])
	}
	if u.Fields == nil {
		return nil
	}
	if u.Deploys && d.Secrets[secret] != v.Secret(secret).Last {
		u.Waits = r.SecretWait
	}
	slices.Sort(u.Fields)
	u.Fields = slices.Compact(u.Fields)
	rec := v.Secret(secret)
	v.JobTasks(r.Key, "", func(t *record.Task) bool {
		if t.RunningAt != 0 && !t.State.Terminal() {
			u.Versions = append(u.Versions, versionInUse(v, t, rec))
		}
		return true
	})
	slices.Sort(u.Versions)
	u.Versions = slices.Compact(u.Versions)
	return u
}

// versionInUse returns the version of a secret that a running task has: the version pinned by its deploy, or the newest
// when the task started.
func versionInUse(v *engine.View, t *record.Task, rec *record.Secret) uint32 {
	if pinned := pinnedSecrets(v, t)[rec.Name]; pinned != 0 {
		return pinned
	}
	version := rec.Versions[0].Number
	for _, candidate := range rec.Versions {
		if candidate.At <= t.RunningAt {
			version = candidate.Number
		}
	}
	return version
}
