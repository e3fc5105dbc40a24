package core

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// LoginsSecret is the name of the secret in which a team stores its logins: a field for each host.
const LoginsSecret = "logins"

// SecretFinder returns the stored secret with a name, nil if there is none. The name has its team, and its stage if
// only jobs of that stage use it.
type SecretFinder func(name string) *record.Secret

// SecretUse is a value of a stored secret that a task gets.
type SecretUse struct {
	Name    string // of the secret
	Version uint32
	Field   string
	setIn   uint32 // version that set the field
}

// Key returns the key of the encrypted value in the journal.
func (u SecretUse) Key() string { return record.SealedKey(u.Name, u.Field, u.setIn) }

// Resolve returns the stored secrets that a task with this spec gets, by their names in the spec, and a problem for
// each missing one. pinned has the versions that its service's deploy began with.
func (find SecretFinder) Resolve(spec *api.Spec, pinned map[string]uint32) (map[string]SecretUse, []api.ProblemField) {
	var missing []api.ProblemField
	uses := map[string]SecretUse{}
	team := api.JobKey(spec.Job).Team()
	for _, name := range slices.Sorted(maps.Keys(spec.Secrets)) {
		ref := spec.Secrets[name]
		source, err := ref.Source(team)
		if err != nil || source.Store != api.StorePerigee {
			continue
		}
		versions := pinned
		if ref.OnChange != api.SecretByDeploy {
			versions = nil
		}
		use, reason := find.resolveSource(spec.Job, source, versions)
		if reason != "" {
			missing = append(missing, api.ProblemField{
				Location: strict.Join("secrets", name) + ".from", Value: ref.From, Message: reason,
			})
			continue
		}
		uses[name] = use
	}
	return uses, missing
}

// ResolveAll is like Resolve, but also includes the logins that the job uses, keyed by "login at HOST".
func (find SecretFinder) ResolveAll(spec *api.Spec, pinned map[string]uint32) map[string]SecretUse {
	uses, _ := find.Resolve(spec, pinned)
	for host, use := range find.Logins(spec) {
		uses["login at "+host] = use // no variable or file has spaces
	}
	for _, process := range spec.InImages() {
		host := api.ImageRegistry(*process.Image)
		if use, ok := find.Login(spec.Job, host); ok {
			uses["login at "+host] = use
		}
	}
	return uses
}

// RollsOut reports whether new versions of a secret are deployed. Each run gets the newest one in any case.
func RollsOut(spec *api.Spec, s api.Secret) bool {
	return spec.Kind == api.KindService && s.OnChange == api.SecretByDeploy
}

// resolveSource returns the value that a job gets from a source: the pinned version, or the newest one if that was
// removed. If there is none, it returns the reason.
func (find SecretFinder) resolveSource(
	job string, source api.SecretSource, pinned map[string]uint32,
) (use SecretUse, reason string) {
	team, stage, _ := api.JobKey(job).Split()
	for _, name := range secretNames(team, stage, source.Path) {
		if v := SecretVersion(find(name), pinned[name]); v != nil {
			if f := fieldOf(v, source.Field); f != nil {
				return SecretUse{name, v.Number, f.Name, f.Set}, ""
			}
		}
	}
	rec := find.forStage(team, stage, source.Path)
	if rec == nil {
		return use, fmt.Sprintf("%s has no secret %s: `perigee secret set %s/%s %s=-` stores it",
			team, source.Path, team, source.Path, source.Field)
	}
	newest := rec.Versions[len(rec.Versions)-1]
	f := fieldOf(newest, source.Field)
	if f == nil {
		return use, fmt.Sprintf("the secret %s has no field %s, only %s: `perigee secret set %s %s=-` adds it",
			rec.Name, source.Field, fieldNames(newest), rec.Name, source.Field)
	}
	return SecretUse{rec.Name, newest.Number, f.Name, f.Set}, ""
}

// forStage returns the secret that jobs of a stage use: their stage's own one, or else that of the whole team. It is
// nil if there is neither.
func (find SecretFinder) forStage(team, stage, secret string) *record.Secret {
	for _, name := range secretNames(team, stage, secret) {
		if rec := find(name); rec != nil && len(rec.Versions) > 0 {
			return rec
		}
	}
	return nil
}

func secretNames(team, stage, secret string) []string {
	return []string{team + "/" + stage + "/" + secret, team + "/" + secret}
}

// Login returns the team's login for a host, in a field of its secret for logins.
func (find SecretFinder) Login(job, host string) (use SecretUse, ok bool) {
	team, stage, _ := api.JobKey(job).Split()
	rec := find.forStage(team, stage, LoginsSecret)
	if rec == nil {
		return use, false
	}
	return find.Field(rec.Name, host)
}

// Field returns a field of a secret's newest version, false if there is none.
func (find SecretFinder) Field(name, field string) (use SecretUse, ok bool) {
	rec := find(name)
	if rec == nil || len(rec.Versions) == 0 {
		return use, false
	}
	newest := rec.Versions[len(rec.Versions)-1]
	f := fieldOf(newest, field)
	if f == nil {
		return use, false
	}
	return SecretUse{rec.Name, newest.Number, f.Name, f.Set}, true
}

// Logins returns the team's logins for the hosts that artifacts of a spec come from, by host.
func (find SecretFinder) Logins(spec *api.Spec) map[string]SecretUse {
	var uses map[string]SecretUse
	for _, a := range spec.Artifacts {
		u, err := url.Parse(a.URI)
		if err != nil || u.Scheme != "https" && u.Scheme != "http" {
			continue
		}
		if use, ok := find.Login(spec.Job, u.Host); ok {
			if uses == nil {
				uses = map[string]SecretUse{}
			}
			uses[u.Host] = use
		}
	}
	return uses
}

// SecretVersion returns a version of a secret, or nil if it is not kept. rec may be nil.
func SecretVersion(rec *record.Secret, number uint32) *record.SecretVersion {
	for _, v := range rec.GetVersions() {
		if v.Number == number {
			return v
		}
	}
	return nil
}

func fieldOf(v *record.SecretVersion, name string) *record.SecretField {
	for _, f := range v.Fields {
		if f.Name == name {
			return f
		}
	}
	return nil
}

func fieldNames(v *record.SecretVersion) string {
	names := make([]string, len(v.Fields))
	for i, f := range v.Fields {
		names[i] = f.Name
	}
	return strings.Join(names, ", ")
}
