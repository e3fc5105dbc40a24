package sources

import (
	"cmp"
	"maps"
	"net/url"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

const (
	// maxSources limits the sources that are checked for one job, since its record has them all.
	maxSources = 200
	// maxNameBytes limits the name of a source in a message, which must have room for the remedy.
	maxNameBytes = 200
)

// source is an image or artifact that agents download.
type source struct {
	location   string // name of the image or of its copy in the mirror, or the artifact's URI; may contain a secret
	store      string // registry, host or bucket
	image      string // as in the spec; "" for an artifact
	digest     string // under which agents cache it
	deploy     uint32
	deployedAt int64
}

func (s source) isImage() bool { return s.image != "" }
func (s source) isCopy() bool  { return s.isImage() && s.image != s.location }

func (s source) id() uint64 { return resolve.RecordID(s.location) }

// String names a source for everybody who may view its job.
func (s source) String() string {
	if s.isImage() {
		return "image " + plain.OneLine(s.location, maxNameBytes)
	}
	u, _ := url.Parse(s.location) // artifactsOf has parsed it
	return "artifact " + plain.OneLine(u.Scheme+"://"+u.Host+u.EscapedPath(), maxNameBytes)
}

// currentDeploys returns the deploy that a job should run, and the stable one while tasks may still need that; or nil.
func currentDeploys(v *engine.View, job *record.Job) (deploys [2]*record.Deploy) {
	deploys[0] = v.Deploy(job.Key, job.Deploy)
	if job.Stable == 0 || job.Stable == job.Deploy {
		return deploys
	}
	v.JobTasks(job.Key, "", func(t *record.Task) bool {
		if t.Deploy <= job.Stable && !t.State.Terminal() {
			deploys[1] = v.Deploy(job.Key, job.Stable)
		}
		return deploys[1] == nil
	})
	return deploys
}

// sourcesOf returns the distinct sources of a job's current deploys, including those of a workflow's tasks.
func sourcesOf(v *engine.View, specs *directory.Specs, job *record.Job) []source {
	var set sourceSet
	for _, d := range currentDeploys(v, job) {
		units := []*record.Deploy{d}
		for _, task := range slices.Sorted(maps.Keys(d.GetTaskDeploys())) {
			units = append(units, v.Deploy(api.PartKey(job.Key, task), d.TaskDeploys[task]))
		}
		for _, unit := range units {
			parsed := specs.Get(unit)
			if parsed == nil {
				continue
			}
			for _, s := range append(imagesOf(&parsed.Spec, unit.Image), artifactsOf(&parsed.Spec)...) {
				s.deploy, s.deployedAt = d.Number, d.CreatedAt
				set.add(s)
			}
		}
	}
	return set.list
}

// imagesOf returns the images of all processes. settings are those of the deploy, and may be nil.
func imagesOf(spec *api.Spec, settings []byte) (all []source) {
	copies := admit.Mirrors(settings)
	for _, p := range spec.InImages() {
		if p.Name == api.MainProcess && api.ParseImageConfig(settings).NotForMesos == registry.InLocalEngine {
			continue
		}
		pulled := cmp.Or(copies[p.Name], *p.Image)
		all = append(all, source{
			location: pulled, store: api.ImageRegistry(pulled), image: *p.Image, digest: api.ImageDigest(*p.Image),
		})
	}
	return all
}

// artifactsOf omits files, which only agents can see.
func artifactsOf(spec *api.Spec) (all []source) {
	for _, a := range spec.Artifacts {
		if u, err := url.Parse(a.URI); err == nil && u.Scheme != "file" {
			all = append(all, source{location: a.URI, store: u.Host, digest: a.SHA256})
		}
	}
	return all
}

// sourceSet has the first maxSources distinct sources that were added.
type sourceSet struct {
	list        []source
	isTruncated bool
}

func (set *sourceSet) add(s source) {
	if slices.ContainsFunc(set.list, func(other source) bool { return other.location == s.location }) {
		return
	}
	if len(set.list) == maxSources {
		set.isTruncated = true
		return
	}
	set.list = append(set.list, s)
}

// recorded returns the record of a source, or nil.
func recorded(checks []*record.SourceCheck, id uint64) *record.SourceCheck {
	for _, check := range checks {
		if check.Id == id {
			return check
		}
	}
	return nil
}
