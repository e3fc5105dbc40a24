package resolve

import (
	"context"
	"hash/fnv"
	"net/url"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// ProbeImage checks that agents can pull an image for a job. The image may be a copy in the mirror.
func (r *Resolver) ProbeImage(ctx context.Context, job, image string, depth probe.Depth) probe.Result {
	login, isAgents := r.ImageLogin(job, image)
	result := r.Images.Probe(ctx, image, login, depth)
	if result.Outcome == probe.Denied && !isAgents {
		result.Outcome = probe.Unknown
	}
	return result
}

// ImageLogin returns the login with which ProbeImage asks, and whether agents get the same one.
func (r *Resolver) ImageLogin(job, image string) (login registry.Login, isAgents bool) {
	if r.Mirror == nil || !r.Mirror.Contains(image) {
		return r.Images.Login(job, api.ImageRegistry(image)), true
	}
	if login := r.Mirror.PullLogin(job); login != (registry.Login{}) {
		return login, true
	}
	return r.Mirror.PushLogin(), false // agents may have logins of their own
}

// RecordID returns what records have in place of a source's name or URL, which may contain a secret, or of a server.
func RecordID(name string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(name))
	return h.Sum64()
}

// HasRead reports whether a scheduler has read an artifact for a job, or another one from the same server.
func HasRead(job *record.Job, uri string) bool {
	id := RecordID(uri)
	if slices.ContainsFunc(job.GetSources(), func(c *record.SourceCheck) bool { return c.Id == id && c.WasReadable }) {
		return true
	}
	u, err := url.Parse(uri)
	return err == nil && slices.Contains(job.GetReadableStores(), RecordID(u.Host))
}
