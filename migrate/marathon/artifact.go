package marathon

import (
	"path"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

var (
	// dockerLogin matches the names that people give to the file with Docker's credentials.
	dockerLogin = lazyregexp.New(
		`^\.?docker[._-]?(cfg|config|auth|login|creds|credentials)?\.(tar\.gz|tgz|tar|zip)$|^\.dockercfg$`)
	// mesosArchive matches compressed files that Mesos's fetcher unpacks.
	mesosArchive = lazyregexp.New(`\.(gz|tar\.bz2|tbz2|tar\.xz|txz)$`)
)

// addArtifacts reads lists of URIs, or of objects with a URI.
func (b *builder) addArtifacts(lists ...value) {
	for _, list := range lists {
		for _, item := range list.items() {
			uri, options := item, item.child("", nil)
			if item.isObject() {
				uri, options = item.get("uri"), item
			}
			if !b.leavesOut(uri, options, item) {
				b.addArtifact(b.artifactOf(uri, options), item)
			}
		}
	}
}

// sourceOf returns an artifact with only its URI and name.
func sourceOf(uri, options value) api.Artifact {
	a := api.Artifact{URI: strings.TrimSpace(uri.text())}
	if path.IsAbs(a.URI) {
		a.URI = "file://" + a.URI
	}
	if target := targetOf(options).text(); target != "" {
		a.Name = path.Base(target)
	}
	return a
}

func targetOf(options value) value { return options.get("destPath").or(options.get("output_file")) }

// leavesOut reports whether a task cannot use an artifact, and notes why. Such an artifact needs no other advice.
func (b *builder) leavesOut(uri, options, from value) bool {
	const loginAdvice = "store the registry's login with `perigee secret set TEAM/logins REGISTRY=-`"
	switch a := sourceOf(uri, options); {
	case b.isDocker() && dockerLogin().MatchString(a.FileName()):
		b.note(migrate.Decide, from, "%s looks like Docker's login, and is left out: %s", a.FileName(), loginAdvice)
	case strings.HasPrefix(a.URI, "file:") && b.Spec.Image != "":
		b.note(migrate.Missing, from, "%s is left out, because a task in an image cannot fetch the agent's files: "+
			"serve it over HTTP; if it is Docker's login, %s", a.URI, loginAdvice)
	default:
		return false
	}
	return true
}

func (b *builder) artifactOf(uri, options value) api.Artifact {
	a := sourceOf(uri, options)
	a.Executable = new(options.get("executable").flag(false))
	if target := targetOf(options); target.text() != "" && a.Name != path.Clean(target.text()) {
		b.note(migrate.Missing, target, "the file is at the top of the sandbox: move it in `setup`")
	}
	switch unpack := options.get("extract").flag(true) && !*a.Executable; { // Mesos does not unpack executables
	case a.Archive() && unpack:
		a.Executable = nil
	case a.Archive():
		a.Unpack = new(false)
	case unpack && mesosArchive().MatchString(a.FileName()):
		b.note(migrate.Missing, uri, "Perigee unpacks only .tar.gz, .tgz, .tar and .zip: unpack it in `setup`")
	}
	return a
}

func (b *builder) addArtifact(a api.Artifact, from value) {
	for _, other := range b.Spec.Artifacts {
		if other.URI == a.URI && other.Name == a.Name { // of another container of the pod
			return
		}
	}
	switch scheme, _, _ := strings.Cut(a.URI, ":"); {
	case scheme == "http", scheme == "https":
		b.note(migrate.Decide, from, "needs a checksum: publish it at `sha256_from`, or write `sha256` instead")
	case scheme == "s3":
		b.note(migrate.Decide, from, "needs a grant in `jobs.artifact_buckets`, and a checksum at `sha256_from`")
	case scheme != "file":
		b.note(migrate.Missing, from, "Perigee fetches only http, https, s3 and file: change the `uri`")
	}
	b.Spec.Artifacts = append(b.Spec.Artifacts, a)
}
