package compose

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// defaultVolumeSize is the size of persistent volumes, for which Compose has none. They can grow, but not shrink.
const defaultVolumeSize = api.GiB

func (s *service) addVolumes() {
	var copies []func() // after all volumes, since files must not be inside them
	pathOf := map[string]string{}
	for i, v := range s.config.Volumes {
		at := fmt.Sprintf("volumes[%d]", i)
		switch isVolume := v.Type == types.VolumeTypeVolume; {
		case v.Type == types.VolumeTypeTmpfs:
			s.addScratch(at, v.Target)
		case isVolume && v.Source == "":
			s.addAnonymousVolume(at, v)
		case isVolume && pathOf[v.Source] != "":
			s.mount(at, api.Volume{Path: v.Target, SameAs: pathOf[v.Source], ReadOnly: v.ReadOnly})
		case isVolume:
			if s.addPersistentVolume(at, v.Source, v) {
				pathOf[v.Source] = v.Target
			}
		case v.Type != types.VolumeTypeBind:
			s.AddNote(migrate.Missing, at, "nothing is mounted at %s: Perigee has no volumes of type %s", v.Target,
				v.Type)
		case path.Clean(v.Source) == "/":
			s.AddNote(migrate.Missing, at, migrate.RootVolumeDetail)
		case filepath.IsLocal(s.project.relative(v.Source)):
			copies = append(copies, s.addProjectMount(at, v))
		case s.mount(at, api.Volume{Path: v.Target, Host: path.Clean(v.Source), ReadOnly: v.ReadOnly}):
			s.AddNote(migrate.Decide, at, "an operator must add `%s` to `images.volumes`, and it must exist on every "+
				"agent. A task on another agent sees other data, unless you add `constraints: ['host = \"AGENT\"']`",
				path.Clean(v.Source))
			s.reportSharing(at, v)
		}
	}
	for i, text := range s.config.Tmpfs {
		target, _, _ := strings.Cut(text, ":")
		s.addScratch(fmt.Sprintf("tmpfs[%d]", i), target)
	}
	for _, addFiles := range copies {
		addFiles()
	}
}

const addVolume = "add the entry `{name: NAME, path: %s, size: 1GiB}` to the list `volumes` (create it if missing)"

// addAnonymousVolume translates a volume without a name, whose data Compose keeps when a container restarts.
func (s *service) addAnonymousVolume(at string, v types.ServiceVolumeConfig) {
	switch keepsImageFiles := s.keepsImageFiles(v.Target); {
	case !keepsImageFiles && s.Spec.Kind == api.KindService:
		s.addPersistentVolume(at, path.Base(v.Target), v)
	case !keepsImageFiles || s.Spec.ReadOnlyRoot:
		s.addScratch(at, v.Target)
		s.AddNote(migrate.Decide, at, "**%s starts empty with each task**, without the image's files", v.Target)
	default: // a volume would hide the image's files, which Docker copies into it
		s.AddNote(migrate.Decide, at, "%s stays a directory of the image, so **changes there are lost with each "+
			"task**: if it has data, or the image lacks it, "+addVolume, v.Target, v.Target)
	}
}

// keepsImageFiles reports whether an anonymous volume seems to exist only so that a bind mount of source code does not
// hide the packages in the image.
func (s *service) keepsImageFiles(target string) bool {
	return slices.Contains([]string{"node_modules", "vendor", ".venv", "venv"}, path.Base(target)) ||
		slices.ContainsFunc(s.config.Volumes, func(v types.ServiceVolumeConfig) bool {
			return v.Type == types.VolumeTypeBind && isWithin(target, v.Target)
		})
}

// isWithin reports whether a path is dir, or below it.
func isWithin(name, dir string) bool {
	return strings.HasPrefix(path.Clean(name)+"/", path.Clean(dir)+"/")
}

// notForData matches the paths at which a database has its scripts, settings, certificates and logs.
var notForData = lazyregexp.New(`^/etc/|^/var/log|initdb|/(conf|config|certs|plugins|logs|backups?)(/|$)`)

// addDataVolume keeps the data of a known database that the file gives no volume. Its image declares an anonymous one.
func (s *service) addDataVolume() {
	const at = "volumes"
	if s.Spec.Kind != api.KindService || s.isKnownClient() || knownServers[s.imageName()].data == "" {
		return
	}
	var targets []string
	for _, v := range s.config.Volumes {
		if !v.ReadOnly && !looksLikeFile(v.Target) && !notForData().MatchString(v.Target) {
			targets = append(targets, v.Target)
		}
	}
	for _, text := range s.config.Tmpfs {
		target, _, _ := strings.Cut(text, ":")
		targets = append(targets, target)
	}
	dir, isDeclared := s.dataDirectory()
	switch {
	case dir == "" && len(targets) == 0:
		s.AddNote(migrate.Decide, at, "**its data is lost with each task**, since no volume has it: "+addVolume+
			", with the image's data directory", "DIRECTORY")
	case dir == "":
	case !slices.ContainsFunc(targets, func(target string) bool {
		// The volume that an image declares hides that part of a volume further up.
		return isWithin(target, dir) || !isDeclared && isWithin(dir, target)
	}):
		s.addPersistentVolume(at, "data", types.ServiceVolumeConfig{Target: dir})
	}
}

func (s *service) mount(at string, v api.Volume) bool {
	problem := s.attempt(func() { s.Spec.Volumes = append(s.Spec.Volumes, v) })
	if problem != "" {
		s.AddNote(migrate.Missing, at, "nothing is mounted at %s, so **data there is lost with each task**, because %s",
			v.Path, problem)
	}
	return problem == ""
}

func (s *service) addScratch(at, target string) {
	if s.mount(at, api.Volume{Path: path.Clean(target)}) {
		s.AddNote(migrate.Changed, at, "%s is scratch space on the agent's disk, which starts empty, has no mount "+
			"options, and is removed with the task", target)
	}
}

func (s *service) addPersistentVolume(at, name string, v types.ServiceVolumeConfig) bool {
	var taken []string
	for _, other := range s.Spec.Volumes {
		taken = append(taken, other.Name)
	}
	volume := api.Volume{Name: claim("volume", name, taken), Path: v.Target, Size: defaultVolumeSize}
	if !s.mount(at, volume) {
		return false
	}
	s.AddNote(migrate.Decide, at, "becomes the persistent volume %s, of which each instance has its own: set its "+
		"`size`. **It starts empty**, without the old data or the image's files at %s", volume.Name, v.Target)
	if v.ReadOnly {
		s.AddNote(migrate.Decide, at, "is writable, since a persistent volume cannot be read-only: to protect the "+
			"data, put it on the agents, and write `{path: %s, host: DIRECTORY, read_only: true}`", v.Target)
	}
	s.reportSharing(at, v)
	return true
}

// mountUsers are the services that mount the same data.
type mountUsers struct{ all, writers []string }

func (p *project) indexMounts(services []*service) {
	add := func(names []string, name string) []string {
		if len(names) > 0 && names[len(names)-1] == name {
			return names
		}
		return append(names, name)
	}
	for _, s := range services {
		for _, v := range s.config.Volumes {
			users := cmp.Or(p.mounts[v.Source], &mountUsers{})
			users.all = add(users.all, s.From)
			if !v.ReadOnly {
				users.writers = add(users.writers, s.From)
			}
			migrate.Put(&p.mounts, v.Source, users)
		}
	}
}

// reportSharing adds a note if another service mounts the same data, and one of the two may write to it.
func (s *service) reportSharing(at string, v types.ServiceVolumeConfig) {
	if v.Source == "" {
		return
	}
	names := s.project.mounts[v.Source].all
	if v.ReadOnly {
		names = s.project.mounts[v.Source].writers
	}
	if others := listNames(names, s.From); others != "" {
		s.AddNote(migrate.Missing, at, "**%s is no longer shared** with %s: make one service a sidecar of the other, "+
			"or mount shared storage on the agents", v.Target, others)
	}
}
