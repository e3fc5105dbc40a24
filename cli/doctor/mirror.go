package doctor

import (
	"context"
	"errors"
	"net/http"
	"path"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/verify/mirror"
)

// checkMirror checks the mirror of images. Without one, it says which layers nobody verifies.
func (d *doctor) checkMirror(ctx context.Context) []Finding {
	if d.Config.Images.Mirror == "" {
		return []Finding{d.describeUnverified()}
	}
	m, err := daemon.OpenMirror(d.Config, d.log)
	if err != nil {
		return []Finding{failed("correct the setting; the scheduler's user must be able to read the file", "%v", err)}
	}
	defer m.Close()
	permissions, err := m.Probe(ctx)
	if e, ok := errors.AsType[*mirror.Error](err); ok {
		return []Finding{failed(e.Advice, "%s", e.Problem)}
	}
	return append(checkMirrorPermissions(m.Prefix, permissions), d.checkMirroredJobs(ctx, m)...)
}

// describeUnverified warns only where signatures promise more than agents keep.
func (d *doctor) describeUnverified() Finding {
	const message = "no mirror: Docker verifies the layers of images, but Mesos's own containerizer never does, " +
		"so any job's registry can replace layers of the other images that it runs"
	if d.Config.Signatures.Keys == "" {
		return passed(message)
	}
	return warning("set images.mirror if jobs have images: see docs/operators/mirror.md", message+", even signed ones")
}

func checkMirrorPermissions(prefix string, p mirror.Permissions) []Finding {
	findings := []Finding{passed("the scheduler can push to %s", prefix)}
	if p.AgentsPull {
		findings = append(findings, passed("agents may pull from %s", prefix))
	} else {
		findings = append(findings, warning("add a read-only login, unless each team or each agent has its own",
			"%s wants a login, and images.logins has none for agents", prefix))
	}
	if p.AgentsPush {
		findings = append(findings, warning("let only the login in images.mirror_login push",
			"agents may push to %s, so whoever has their access can replace verified images", prefix))
	}
	if p.AnonymousPull {
		findings = append(findings, warning("require a login there, unless all images are public",
			"%s needs no login, so teams can read each other's images", prefix))
	}
	return findings
}

// checkMirroredJobs finds the jobs whose current deploy is from before the mirror.
func (d *doctor) checkMirroredJobs(ctx context.Context, m *mirror.Mirror) []Finding {
	if !d.schedulerRunning {
		return nil
	}
	switch jobs, err := d.fetchUnmirrored(ctx, m); {
	case err != nil:
		return []Finding{warning("set PERIGEE_TOKEN to a token that may read all jobs",
			"it is unknown whether all jobs use the mirror: %v", err)}
	case len(jobs) > 0:
		return []Finding{warning("deploy them again, even unchanged: see docs/operators/mirror.md",
			"agents bypass the mirror for %s", english.List(jobs, maxNamed))}
	}
	return []Finding{passed("all jobs with images use the mirror")}
}

func (d *doctor) fetchUnmirrored(ctx context.Context, m *mirror.Mirror) (jobs []string, err error) {
	specs, err := d.fetchSpecs(ctx)
	if err != nil {
		return nil, err
	}
	c, err := d.apiClient()
	if err != nil {
		return nil, err
	}
	for _, spec := range specs {
		if !slices.ContainsFunc(admit.Units(spec), func(u *admit.Unit) bool { return u.Spec.NeedsImages() }) {
			continue
		}
		job, err := c.Job(ctx, spec.Job)
		if err != nil {
			return nil, err
		}
		deploy, err := c.Deploy(ctx, spec.Job, job.Deploy)
		if err != nil {
			return nil, err
		}
		if !isMirrored(spec, deploy, m) {
			jobs = append(jobs, spec.Job)
		}
	}
	return jobs, nil
}

func isMirrored(spec *api.Spec, deploy *api.Deploy, m *mirror.Mirror) bool {
	for _, u := range admit.Units(spec) {
		for _, p := range u.Spec.InImages() {
			if !m.Contains(deploy.Mirrors[path.Join(u.Task, p.Name)]) {
				return false
			}
		}
	}
	return true
}

// fetchSpecs returns the specs of all jobs that the token may read.
func (d *doctor) fetchSpecs(ctx context.Context) (specs []*api.Spec, err error) {
	c, err := d.apiClient()
	if err != nil {
		return nil, err
	}
	for filter := (client.JobFilter{Workflow: "none", Limit: 1000}); ; {
		page, err := c.Jobs(ctx, filter)
		if err != nil {
			return nil, err
		}
		for _, listed := range page.Items {
			job, err := c.Job(ctx, listed.Job)
			if gone := (*api.Problem)(nil); errors.As(err, &gone) && gone.Status == http.StatusNotFound {
				continue
			}
			if err != nil {
				return nil, err
			}
			if job.Spec != nil {
				specs = append(specs, job.Spec)
			}
		}
		filter.Cursor = page.Next
		if page.Next == "" {
			return specs, nil
		}
	}
}
