package api

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// ImageConfig has the settings of a container image. Perigee reads them from the registry when a job is
// deployed, and the executor starts the task with them.
type ImageConfig struct {
	Entrypoint []string          `json:"entrypoint,omitempty"`  // the image's ENTRYPOINT
	Command    []string          `json:"command,omitempty"`     // the image's CMD, which args replace
	User       string            `json:"user,omitempty"`        // user of the image, as name or ID, perhaps with :group
	Directory  string            `json:"directory,omitempty"`   // working directory; the sandbox by default
	Env        map[string]string `json:"env,omitempty"`         // environment variables of the image
	StopSignal string            `json:"stop_signal,omitempty"` // the image's STOPSIGNAL, as a name or a number
	Volumes    []string          `json:"volumes,omitempty"`     // the image's VOLUME paths: absolute, clean and sorted
	// Health is the image's HEALTHCHECK as a command check, with Docker's defaults; nil if it has none.
	Health *Health `json:"health,omitempty"`
	// Index is the digest of the multi-platform index from which the image was selected, if any.
	Index string `json:"index,omitempty"`
	// Mirror is the verified copy that agents pull in place of the image, as name@digest; "" without one.
	Mirror string `json:"mirror,omitempty"`
	// NotForMesos is why Mesos's own containerizer cannot read what agents pull, such as "has an OCI manifest"; "" if
	// it can.
	NotForMesos string `json:"not_for_mesos,omitempty"`
	// Containerizers lists those that may run the job's own image, the preferred one first. Empty means Mesos's own.
	Containerizers []Containerizer `json:"containerizers,omitempty"`
	// Processes has the settings of the separate images of sidecars and hooks, by name. If the job has no image, no
	// other field is set.
	Processes map[string]*ImageConfig `json:"processes,omitempty"`
}

// ParseImageConfig parses the image settings of a deploy. They are empty if it has none.
func ParseImageConfig(stored []byte) *ImageConfig {
	c := new(ImageConfig)
	if len(stored) > 0 {
		_ = json.Unmarshal(stored, c) // a scheduler has encoded them
	}
	return c
}

// Argv returns the arguments of the main process of a task without a command: the image's ENTRYPOINT, followed by args
// or else the image's CMD.
func (c *ImageConfig) Argv(args []string) []string {
	if len(args) == 0 {
		args = c.Command
	}
	// ENTRYPOINT [""] clears that of a base image, as in Docker. So does CMD [""], unless it is an entrypoint's
	// argument.
	cleared := []string{""}
	if !slices.Equal(c.Entrypoint, cleared) {
		args = slices.Concat(c.Entrypoint, args)
	}
	if slices.Equal(args, cleared) {
		return nil
	}
	return slices.Clone(args)
}

// WithImageHealth returns a copy of s in which the checks from its images replace `health.image` and `ready.image`.
func (s Spec) WithImageHealth(c *ImageConfig) Spec {
	s.Health, s.Sidecars = s.Health.withImage(c), slices.Clone(s.Sidecars)
	if s.Ready.HasCheck() {
		s.Ready = s.Ready.WithCheck(s.Ready.Check().withImage(c))
	}
	for i, sidecar := range s.Sidecars {
		s.Sidecars[i].Health = sidecar.Health.withImage(c.Processes[sidecar.Name])
	}
	return s
}

func (h *Health) withImage(c *ImageConfig) *Health {
	if h == nil || !h.Image || c == nil || c.Health == nil {
		return h
	}
	h = cloneOrNew(h)
	h.Image, h.Command = false, c.Health.Command
	setDefault(&h.Interval, c.Health.Interval)
	setDefault(&h.Timeout, c.Health.Timeout)
	setDefault(&h.Failures, c.Health.Failures)
	// Docker begins to count failures after the start period, whereas a task fails at the end of its startup.
	setDefault(&h.Startup, min(c.Health.Startup+Duration(h.Failures)*(h.Interval+h.Timeout), day))
	return h
}

const (
	maxImage = 512
	// sandboxMount is where Mesos puts the sandbox in a container with an image.
	sandboxMount = "/mnt/mesos"
)

var (
	imageName = lazyregexp.New(`^(([a-zA-Z0-9.-]+|\[[0-9a-fA-F:]+\])(:[0-9]+)?/)?[a-z0-9]+([._/-]+[a-z0-9]+)*(:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?(@sha256:[0-9a-f]{64})?$`)
	// imageUser matches the syntax of a user in an image. The image's /etc/passwd decides which users exist.
	imageUser = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,31}(:[A-Za-z0-9_][A-Za-z0-9_.-]{0,31})?$`)
)

// ImageDigest returns the digest at the end of an image's name, sha256:…, or "".
func ImageDigest(image string) string {
	_, digest, _ := strings.Cut(image, "@")
	return digest
}

// ImageRegistry returns the registry of an image, such as registry.example.com or docker.io.
func ImageRegistry(image string) string {
	host, _, ok := strings.Cut(image, "/")
	if !ok || host != "localhost" && !strings.ContainsAny(host, ".:") {
		return "docker.io"
	}
	return host
}

func (p *problems) checkImageArtifacts(s Spec) {
	if s.Image == "" {
		return
	}
	for i, a := range s.Artifacts[:min(len(s.Artifacts), 100)] {
		if strings.HasPrefix(strings.ToLower(a.URI), "file:") {
			p.add(strict.Index("artifacts", i)+".uri", a.URI, "is a file of the agent, which a task in an image does "+
				"not see: put it in the image, or serve it over HTTP")
		}
	}
}

func (p *problems) checkImageName(at, image string) {
	if p.checkRequired(at, image, maxImage) && !imageName().MatchString(image) {
		p.add(at, image, "%q is not the name of an image: write it as registry.example.com/team/name:tag, "+
			"with the name in lower case", strict.Shorten(image))
	}
}

func (p *problems) checkImageUser(at, user string) {
	if user != "" && !imageUser().MatchString(user) {
		p.add(at, user, "%q is not a user of an image: it must be a name or an ID, perhaps with a group, as in app:app",
			strict.Shorten(user))
	}
}

func (p *problems) checkOwner(at, owner, image string) {
	p.forbid(owner != "" && image == "", at, "without an image, all files belong to the task's user")
	p.checkImageUser(at, owner)
}

// checkDirectory checks an absolute path.
func (p *problems) checkDirectory(at, name string) bool {
	switch {
	case !p.checkRequired(at, name, 1024):
		return false
	case !path.IsAbs(name) || path.Clean(name) != name || name == "/":
		p.add(at, name, "%q must be an absolute path of a directory below /, without .. and without a slash at the end",
			strict.Shorten(name))
		return false
	}
	return true
}

// isWithin reports whether name is dir or inside it.
func isWithin(name, dir string) bool { return strings.HasPrefix(name+"/", dir+"/") }
