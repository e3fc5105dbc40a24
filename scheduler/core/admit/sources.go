package admit

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/s3uri"
)

// SourceRule allows the jobs that match a pattern to get code from a host.
type SourceRule struct {
	Jobs string // pattern of team/stage/name
	// Host is a lower-case name or address, with a port unless that is the default. *.example.com stands for all
	// subdomains, and LocalFiles for the agent's own files.
	Host string
	Path string // without leading or trailing slashes; "" allows all paths
}

// LocalFiles is the host of file:// URIs.
const LocalFiles = "file"

func (r SourceRule) String() string { return strings.TrimSuffix(r.Host+"/"+r.Path, "/") }

func (r SourceRule) allows(host, path string) bool {
	domain, wildcard := strings.CutPrefix(r.Host, "*")
	if host != r.Host && !(wildcard && strings.HasSuffix(host, domain)) {
		return false
	}
	if r.Path == "" {
		return true
	}
	// Servers differ in how they resolve dot segments, backslashes and double escapes, so none is accepted.
	if strings.ContainsAny(path, `\%;`) || slices.Contains(strings.Split(path, "/"), "..") {
		return false
	}
	return path == r.Path || strings.HasPrefix(path, r.Path+"/")
}

// checkSource returns why a unit may not get code from a path at a host, or "".
func checkSource(rules []SourceRule, setting string, u *Unit, host, path string) string {
	if len(rules) == 0 {
		return ""
	}
	var allowed []string
	for _, r := range rules {
		if !matches(r.Jobs, u.Names()...) {
			continue
		}
		if r.allows(strings.ToLower(host), path) {
			return ""
		}
		allowed = append(allowed, r.String())
	}
	if len(allowed) == 0 {
		return "is not from an allowed source, and this job has none: an operator adds one to " + setting
	}
	return "is not from an allowed source: use " + strings.Join(allowed, " or ") +
		", or ask an operator to add it to " + setting
}

func allowedRegistries(c *checker, u *Unit) (fields []api.ProblemField) {
	for _, p := range u.Spec.InImages() {
		host, repository := splitImage(*p.Image)
		if reason := checkSource(c.policy.Registries, "jobs.registries", u, host, repository); reason != "" {
			fields = append(fields, problem(p.Path, *p.Image, "%s", reason)...)
		}
	}
	return fields
}

// splitImage returns the registry and the repository of an image, with Docker's defaults.
func splitImage(image string) (host, repository string) {
	host = api.ImageRegistry(image)
	repository, _, _ = strings.Cut(strings.TrimPrefix(image, host+"/"), "@")
	repository, _, _ = strings.Cut(repository, ":")
	if host == "index.docker.io" || host == "registry-1.docker.io" {
		host = "docker.io"
	}
	if host == "docker.io" && !strings.Contains(repository, "/") {
		repository = "library/" + repository
	}
	return strings.TrimSuffix(host, ":443"), repository
}

func allowedArtifactHosts(c *checker, u *Unit) (fields []api.ProblemField) {
	check := func(location, uri string) {
		if reason := c.policy.checkArtifactSource(u, uri); reason != "" {
			fields = append(fields, problem(location, secret.MaskURL(uri), "%s", reason)...)
		}
	}
	for i, a := range u.Spec.Artifacts {
		check(strict.Index("artifacts", i)+".uri", a.URI)
		if a.Signature != "" {
			check(strict.Index("artifacts", i)+".signature", a.Signature)
		}
	}
	return fields
}

// CheckArtifactURL returns an error if a job's artifacts may not come from a URL.
func (p *Policy) CheckArtifactURL(job, uri string) error {
	if reason := p.checkArtifactSource(&Unit{Spec: &api.Spec{Job: job}}, uri); reason != "" {
		return errors.New("the URL " + reason)
	}
	return nil
}

// checkArtifactSource returns why a unit may not read a URI, or "". For a bucket, only the grants count.
func (p *Policy) checkArtifactSource(u *Unit, uri string) string {
	if !s3uri.Is(uri) {
		host, path := splitURI(uri)
		return checkSource(p.ArtifactHosts, "jobs.artifact_hosts", u, host, path)
	}
	if _, err := p.Buckets.Authorize(api.JobKey(u.Spec.Job).Team(), uri); err != nil {
		return err.Error()
	}
	return ""
}

// splitURI returns the host and the unescaped path of an artifact. The host is "" if no rule may match it.
func splitURI(uri string) (host, path string) {
	u, err := url.Parse(uri)
	if err != nil {
		return "", ""
	}
	path = strings.TrimPrefix(u.Path, "/")
	switch {
	case u.Scheme == "file":
		return LocalFiles, path
	case u.Scheme == "https":
		host = strings.TrimSuffix(u.Host, ":443")
	default:
		host = strings.TrimSuffix(u.Host, ":80")
	}
	if strings.EqualFold(host, LocalFiles) {
		return "", ""
	}
	return host, path
}
