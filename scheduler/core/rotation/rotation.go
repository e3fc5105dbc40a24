// Package rotation decides which versions of stored secrets a deploy gets, for secrets with on_change: deploy.
//
// A deploy takes the newest version, since an older one may be revoked. The exception is a version that the job has
// rejected: its own deploy has failed, or a person has undone it. The job records that, with the version to use
// instead, until a deploy succeeds with the rejected version or a later one.
package rotation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Secret is a stored secret whose new versions a spec rolls out.
type Secret struct {
	Name   string
	Newest uint32
	// ChangedIn is the last version that has set a field that the spec uses, and ChangedAt its time, Unix ms.
	ChangedIn uint32
	ChangedAt int64
}

// Job is the state of a service.
type Job struct {
	Current  *record.Deploy   // nil for a new job
	Deploys  []*record.Deploy // those that are kept
	Rejected Rejections
	// Repeated has the versions of the failed rollback that a new one continues; nil for any other.
	Repeated *record.Deploy
	// Exists reports whether a version of a secret is still stored.
	Exists func(name string, version uint32) bool
}

// Choice has a version for each secret of a deploy.
type Choice []api.RollbackSecret

// Pins returns the choice as record.Deploy.Secrets.
func (c Choice) Pins() map[string]uint32 {
	if len(c) == 0 {
		return nil
	}
	pins := map[string]uint32{}
	for _, s := range c {
		pins[s.Name] = s.Version
	}
	return pins
}

// Warnings describes the versions that a user may not expect.
func (c Choice) Warnings() (all []string) {
	for _, s := range c {
		if s.Note != "" {
			all = append(all, "this uses "+s.String())
		}
	}
	return all
}

// rejection returns the rejection that covers the newest values of a secret, or nil.
func (j Job) rejection(s Secret) *record.RejectedSecret {
	if r := j.Rejected[s.Name]; r != nil && s.ChangedIn <= r.Version && r.Version <= s.Newest {
		return r
	}
	return nil
}

// IsDue reports whether a secret needs a deploy of its own.
func (j Job) IsDue(s Secret) bool {
	pinned := j.Current.Secrets[s.Name]
	// Released versions reused the numbers of a removed secret, so a deploy that is older than a value lacks it.
	hasValues := pinned == s.Newest || pinned >= s.ChangedIn && j.Current.CreatedAt >= s.ChangedAt
	return !hasValues && j.rejection(s) == nil
}

// ForSpec returns the versions for a new spec. It tries a failed version again, which may have needed that spec.
func (j Job) ForSpec(secrets []Secret) (c Choice) {
	for _, s := range secrets {
		if r := j.rejection(s); r != nil && !r.Undone {
			c = append(c, api.RollbackSecret{Name: s.Name, Version: s.Newest, Note: describe(r)})
		} else {
			c = append(c, j.newestAccepted(s))
		}
	}
	return c
}

// ForRedeploy returns the versions for a bounce, a redeploy, a secret's deploy, or the rollback of a group.
func (j Job) ForRedeploy(secrets []Secret) (c Choice) {
	for _, s := range secrets {
		c = append(c, j.newestAccepted(s))
	}
	return c
}

func (j Job) newestAccepted(s Secret) api.RollbackSecret {
	r := j.rejection(s)
	switch {
	case r == nil:
		return api.RollbackSecret{Name: s.Name, Version: s.Newest}
	case !j.Exists(r.KeptName, r.KeptVersion):
		return api.RollbackSecret{Name: s.Name, Version: s.Newest, Note: describe(r) + ", but the one before is gone"}
	}
	return api.RollbackSecret{Name: r.KeptName, Version: r.KeptVersion, Note: describe(r)}
}

func describe(r *record.RejectedSecret) string {
	if r.Undone {
		return fmt.Sprintf("deploy %d with version %d was undone", r.Deploy, r.Version)
	}
	return fmt.Sprintf("deploy %d with version %d failed", r.Deploy, r.Version)
}

// ForRollback returns the versions for a person's rollback to a deploy, whose spec has secrets.
func (j Job) ForRollback(to *record.Deploy, secrets []Secret) Choice {
	if j.Repeated != nil && j.hasVersionsOf(j.Repeated) {
		return j.ForReversal(j.Repeated)
	}
	if j.ChangesOnlySecrets(to) {
		return j.ForReversal(to)
	}
	c := j.ForRedeploy(secrets)
	for i, s := range c {
		had := to.Secrets[s.Name]
		if s.Note != "" || had == 0 || had == s.Version {
			continue
		}
		c[i].Note = fmt.Sprintf("the newest; deploy %d had version %d", to.Number, had)
		if j.Exists(s.Name, had) {
			c[i].Note += fmt.Sprintf(", which `perigee secret rollback %s --to %d` restores", s.Name, had)
		}
	}
	return c
}

func (j Job) hasVersionsOf(d *record.Deploy) bool {
	for name, version := range d.Secrets {
		if !j.Exists(name, version) {
			return false
		}
	}
	return true
}

// ForReversal returns exactly the versions of a deploy, for instances that return to it.
func (j Job) ForReversal(to *record.Deploy) (c Choice) {
	for _, name := range slices.Sorted(maps.Keys(to.Secrets)) {
		s := api.RollbackSecret{Name: name, Version: to.Secrets[name]}
		if now := j.Current.Secrets[name]; now != 0 && now != s.Version {
			s.Note = fmt.Sprintf("instead of version %d", now)
		}
		c = append(c, s)
	}
	return c
}

// ChangesOnlySecrets reports whether a rollback to a deploy undoes a secret's deploy, or tries one again. Equal specs
// are not enough: repeating a rollback of the code would then bring back a revoked secret.
func (j Job) ChangesOnlySecrets(to *record.Deploy) bool {
	if to.Digest != j.Current.Digest || maps.Equal(to.Secrets, j.Current.Secrets) {
		return false
	}
	return sharesOrigin(to, j.Current) || j.Rejected.Names(to)
}

// BeforeRotation returns the deploy to which a rollback undoes the last secret's deploy of the current spec, or nil.
func (j Job) BeforeRotation() (newest *record.Deploy) {
	for _, d := range j.Deploys {
		isEarlier := sharesOrigin(d, j.Current) && len(newerIn(j.Current, d)) > 0
		if isEarlier && d.State == succeeded && d.Number > newest.GetNumber() {
			newest = d
		}
	}
	return newest
}

// Origin returns the number of the deploy that has brought a deploy's spec.
func Origin(d *record.Deploy) uint32 { return cmp.Or(d.Origin, d.Number) }

// sharesOrigin reports whether only bounces and changes of secrets lie between two deploys.
func sharesOrigin(a, b *record.Deploy) bool {
	return a.Digest == b.Digest && max(Origin(a), Origin(b)) <= min(a.Number, b.Number)
}

// IsStopped reports whether deploying the current spec again would resume a rollout that its policy or a person has
// stopped. stable is the last successful deploy, or nil: a first deploy may have failed for the very secret.
func IsStopped(current, stable *record.Deploy) bool {
	if !current.State.Terminal() || current.State == succeeded {
		return false
	}
	if stable == nil {
		return current.WasEndedByPerson() && !current.IsRestart()
	}
	return current.Digest != stable.Digest
}
