package api

import (
	"errors"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/internal/s3uri"
)

// FileName returns the name of a's file in the sandbox: Name, or else the last segment of the URI's path, or "" if that
// is empty.
func (a Artifact) FileName() string {
	if a.Name != "" {
		return a.Name
	}
	u, err := url.Parse(a.URI)
	if err != nil || u.Path == "" || strings.HasSuffix(u.Path, "/") {
		return ""
	}
	return path.Base(u.Path)
}

// UsesBuckets reports whether any of the spec's own artifacts has an s3:// URI.
func (s *Spec) UsesBuckets() bool {
	return slices.ContainsFunc(s.Artifacts, func(a Artifact) bool { return s3uri.Is(a.URI) })
}

var archiveSuffixes = []string{".tar.gz", ".tgz", ".tar", ".zip"}

// Archive reports whether a's file name or URI has the extension of a supported archive format.
func (a Artifact) Archive() bool {
	names := []string{strings.ToLower(a.FileName())}
	if u, err := url.Parse(a.URI); err == nil {
		names = append(names, strings.ToLower(u.Path))
	}
	return slices.ContainsFunc(archiveSuffixes, func(suffix string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, suffix) })
	})
}

var (
	sha256Hex = lazyregexp.New(`^[0-9a-fA-F]{64}$`)
	// reservedFileName matches the names that Mesos and the executor use in the sandbox.
	reservedFileName = lazyregexp.New(`^((stdout|stderr)(\..*)?|tmp|logs|\.perigee.*)$`)
)

func (p *problems) checkArtifacts(list []Artifact) {
	seen := map[string]int{}
	for i, a := range list[:p.checkCount("artifacts", len(list), 100)] {
		at := strict.Index("artifacts", i)
		if !p.checkURI(at+".uri", a.URI) {
			continue
		}
		p.checkChecksum(at+".sha256", a)
		name := a.FileName()
		p.checkArtifactName(at+".name", name)
		if first, taken := seen[name]; taken && name != "" {
			p.add(at+".name", name, "%q is the name of %s too: give one of them another name",
				strict.Shorten(name), strict.Index("artifacts", first))
		} else {
			seen[name] = i
		}
		if a.Unpack != nil && *a.Unpack && !a.Archive() {
			p.add(at+".unpack", true, "%q does not end like an archive (%s): set a name that does",
				strict.Shorten(name), orList(archiveSuffixes))
		}
	}
}

func (p *problems) checkURI(at, uri string) bool {
	if !p.checkRequired(at, uri, 2048) {
		return false
	}
	before := len(*p)
	u, err := url.Parse(uri)
	if err != nil {
		if inner, ok := errors.AsType[*url.Error](err); ok { // url.Error repeats the URI
			err = inner.Err
		}
		p.add(at, uri, "is not a URI: %v", err)
		return false
	}
	switch u.Scheme {
	case "http", "https":
		if u.Hostname() == "" {
			p.add(at, uri, "names no host: write it as %s://host/path", u.Scheme)
		}
	case s3uri.Scheme:
		if _, err := s3uri.Parse(uri); err != nil {
			p.add(at, uri, "%v", err)
		}
	case "file":
		p.checkFileURI(at, uri, u)
	case "":
		p.add(at, uri, "has no scheme: begin it with http://, https://, s3:// or file://")
	default:
		p.add(at, uri, "%s is not supported: use http, https, s3 or file", strict.Shorten(u.Scheme))
	}
	return len(*p) == before
}

func (p *problems) checkFileURI(at, uri string, u *url.URL) {
	switch {
	case u.Host == "." || u.Host == "..":
		p.add(at, uri, "is relative, which only works in job files: file:// takes an absolute path on the agent, "+
			"as in file:///opt/app.pex")
	case u.Host != "" && u.Host != "localhost":
		p.add(at, uri, "names the host %q: file:// takes an absolute path on the agent, with three slashes, "+
			"as in file:///opt/app.pex", u.Host)
	case !path.IsAbs(u.Path) || u.Path == "/":
		p.add(at, uri, "names no file: write it as file:///opt/app.pex")
	}
}

func (p *problems) checkChecksum(at string, a Artifact) {
	switch {
	case a.SHA256 == "" && !strings.HasPrefix(strings.ToLower(a.URI), "file:"):
		p.add(at, nil, "is missing: artifacts from the network need a checksum; sha256sum prints it")
	case a.SHA256 != "" && !sha256Hex().MatchString(a.SHA256):
		p.add(at, a.SHA256, "is not a SHA-256: it has %d characters, and must be 64 hexadecimal digits", len(a.SHA256))
	}
}

func (p *problems) checkArtifactName(at, name string) {
	switch {
	case name == "":
		p.add(at, nil, "is missing: the URI does not end in a file name")
	case !p.checkText(at, name, 255):
	case name == "." || name == ".." || strings.ContainsAny(name, `/\`):
		p.add(at, name, "%q must be a file name, without slashes", strict.Shorten(name))
	case reservedFileName().MatchString(name):
		p.add(at, name, "%q is reserved: Mesos and Perigee use that name in the sandbox", strict.Shorten(name))
	case strings.HasPrefix(name, "-") || strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == 0x7f }):
		p.add(at, name, "%q must not begin with a hyphen or have control characters", strict.Shorten(name))
	}
}
