package sources

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
	"github.com/perigee-sched/perigee/scheduler/verify/resolve"
)

// key identifies the checks that jobs share. It contains secrets.
type key struct {
	location      string
	imageLogin    registry.Login
	artifactLogin string
}

// target is a source as one job reads it.
type target struct {
	source
	job string
	key key
}

// prober sends the requests of a check.
type prober struct{ *resolve.Resolver }

func (p prober) targetOf(v *engine.View, job string, s source) target {
	t := target{source: s, job: job, key: key{location: s.location}}
	if s.isImage() {
		t.key.imageLogin, _ = p.ImageLogin(job, s.location)
	} else {
		t.key.artifactLogin = p.ArtifactLogin(v, t.artifactSpec(), s.location)
	}
	return t
}

// lacksGrant reports whether the job's team may not read an object in a bucket. Only then does its key have a login.
func (t target) lacksGrant() bool { return s3uri.Is(t.location) && t.key.artifactLogin != "" }

func (t target) artifactSpec() *api.Spec {
	return &api.Spec{Job: t.job, Artifacts: []api.Artifact{{URI: t.location}}}
}

// probeIfCurrent makes a light check, unless this scheduler no longer leads, or the job has another login by now.
func (p prober) probeIfCurrent(ctx context.Context, v *engine.View, t target) (r result, ok bool) {
	if !v.Leads || p.targetOf(v, t.job, t.source).key != t.key {
		return r, false
	}
	return result{Result: p.probe(ctx, v, t, probe.Light)}, true
}

func (p prober) probe(ctx context.Context, v *engine.View, t target, depth probe.Depth) probe.Result {
	if t.isImage() {
		return p.ProbeImage(ctx, t.job, t.location, depth)
	}
	return p.ProbeArtifact(ctx, v, t.artifactSpec(), t.location, depth)
}
