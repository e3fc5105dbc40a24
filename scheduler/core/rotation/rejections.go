package rotation

import (
	"maps"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const succeeded = record.DeployState_DEPLOY_STATE_SUCCEEDED

// Rejections is record.Job.RejectedSecrets. Its methods return changed copies.
type Rejections map[string]*record.RejectedSecret

// Reject adds the versions that a deploy has beyond those of the deploy that the job returns to.
func (all Rejections) Reject(d, back *record.Deploy, isUndone bool) Rejections {
	next := Rejections{}
	maps.Copy(next, all)
	for _, name := range newerIn(d, back) {
		r := &record.RejectedSecret{Version: d.Secrets[name], Deploy: d.Number, Undone: isUndone}
		r.KeptName, r.KeptVersion = counterpart(back, name)
		old := all[name]
		if r.Version > old.GetVersion() || r.Version == old.Version && isUndone && !old.Undone {
			next[name] = r
		}
	}
	return next
}

// Accept notes that a deploy is the job's stable one. It also forgets the secrets that none of the kept deploys uses.
func (all Rejections) Accept(stable *record.Deploy, kept []*record.Deploy) Rejections {
	next := Rejections{}
	for name, old := range all {
		uses := func(d *record.Deploy) bool { _, version := counterpart(d, name); return version != 0 }
		if stable.Secrets[name] >= old.Version || !slices.ContainsFunc(kept, uses) {
			continue
		}
		r := proto.CloneOf(old)
		if uses(stable) {
			r.KeptName, r.KeptVersion = counterpart(stable, name)
		}
		next[name] = r
	}
	return next
}

// Names reports whether a version was rejected with a deploy.
func (all Rejections) Names(d *record.Deploy) bool {
	for _, r := range all {
		if r.Deploy == d.Number {
			return true
		}
	}
	return false
}

// Equal reports whether two sets have the same rejections.
func (all Rejections) Equal(other Rejections) bool {
	return maps.EqualFunc(all, other, func(a, b *record.RejectedSecret) bool { return proto.Equal(a, b) })
}

// newerIn returns the secrets of which a deploy has a version that another one, which may be nil, has not reached.
func newerIn(d, other *record.Deploy) (names []string) {
	for name, version := range d.Secrets {
		had := other.GetSecrets()[name]
		// The version of a secret's deploy is lower only if a released version has reused numbers.
		isRenumbered := d.Kind == record.DeployKind_DEPLOY_KIND_SECRET && d.Number > other.GetNumber() && version < had
		if version > had || isRenumbered {
			names = append(names, name)
		}
	}
	return names
}

// counterpart returns the version that a deploy has for a secret. It may be that of the whole team, which the secret
// of a stage replaces. The version is 0 if there is none.
func counterpart(d *record.Deploy, secret string) (name string, version uint32) {
	for name, version := range d.GetSecrets() {
		if path.Base(name) == path.Base(secret) {
			return name, version
		}
	}
	return "", 0
}
