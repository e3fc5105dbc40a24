package registry

import (
	"net"
	"path"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
)

// reference is the name of an image, as Docker reads it.
type reference struct {
	repository  name.Repository // with its registry
	tag, digest string          // at least one of them
}

// parseReference reads the name of an image. Without a registry it is Docker Hub's, and without a tag and a digest, it
// has the tag latest.
func parseReference(image string) (*reference, error) {
	r := new(reference)
	rest, digest, _ := strings.Cut(image, "@")
	r.digest = digest
	if slash, colon := strings.LastIndex(rest, "/"), strings.LastIndex(rest, ":"); colon > slash {
		rest, r.tag = rest[:colon], rest[colon+1:]
	} else if digest == "" {
		r.tag = name.DefaultTag
	}
	if local, ok := strings.CutPrefix(rest, "localhost/"); ok { // a registry too, although it has no dot
		rest = "localhost:443/" + local
	}
	if strings.HasPrefix(rest, "[") {
		return nil, errorf("%s: Mesos's agents cannot use a registry by its IPv6 address: give it a name", image)
	}
	var err error
	r.repository, err = name.NewRepository(rest)
	if err != nil {
		return nil, errorf("%s is not the name of an image: write it as registry.example.com/team/name:tag", image)
	}
	return r, nil
}

// IsBelow reports whether an image is below a prefix, which is a registry and a path. It ignores differences in
// spelling that servers ignore, but knows no aliases of hosts.
func IsBelow(image, prefix string) bool {
	normalize := func(image string) string {
		r, err := parseReference(image)
		if err != nil {
			return ""
		}
		host, port, _ := strings.Cut(strings.ToLower(r.registry()), ":")
		if port = strings.TrimLeft(port, "0"); port == "443" || port == "80" {
			port = ""
		}
		return strings.TrimSuffix(host, ".") + ":" + port + path.Join("/", r.repository.RepositoryStr())
	}
	return strings.HasPrefix(normalize(image), path.Dir(normalize(prefix+"/any"))+"/")
}

// Tagged returns the name of an image without its digest. ok is false if it has no tag.
func Tagged(image string) (tagged string, ok bool) {
	r, err := parseReference(image)
	if err != nil || r.tag == "" {
		return "", false
	}
	return r.tagged(), true
}

// usesPlainHTTP reports whether Mesos's agents use http, and not https, for a registry. It depends only on its
// name.
func usesPlainHTTP(registry string) bool {
	host, port, err := net.SplitHostPort(registry)
	return err == nil && (port == "80" || port != "443" && (host == "localhost" || host == "127.0.0.1"))
}

// dockerHub is the name of Docker Hub in names of images. It is reached at name.DefaultRegistry.
const dockerHub = "docker.io"

func (r *reference) registry() string {
	if host := r.repository.RegistryStr(); host != name.DefaultRegistry {
		return host
	}
	return dockerHub
}

// untagged returns the name without tag and digest.
func (r *reference) untagged() string { return r.registry() + "/" + r.repository.RepositoryStr() }

// withDigest returns the name of the image with a digest, without its tag.
func (r *reference) withDigest(digest string) string { return r.untagged() + "@" + digest }

// pinned returns the name for agents and users: with the tag, if there is one, and a digest. Agents pull by the digest.
func (r *reference) pinned(digest string) string { return r.tagged() + "@" + digest }

// tagged returns the name without the digest.
func (r *reference) tagged() string {
	if r.tag == "" {
		return r.untagged()
	}
	return r.untagged() + ":" + r.tag
}

// String returns the shortest name that identifies the image.
func (r *reference) String() string {
	if r.tag == "" {
		return r.withDigest(r.digest)
	}
	return r.tagged()
}
