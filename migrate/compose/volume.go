package compose

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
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
		case v.Type == types.VolumeTypeTmpfs, isVolume && v.Source == "" && s.Spec.ReadOnlyRoot:
			s.addScratch(at, v.Target)
		case isVolume && v.Source == "": // scratch space would hide the image's files, which Docker copies into it
			s.AddNote(migrate.Changed, at, "%s stays a directory of the image, and its changes end with the task: "+
				"for data, add a persistent volume", v.Target)
		case isVolume && pathOf[v.Source] != "":
			s.mount(at, api.Volume{Path: v.Target, SameAs: pathOf[v.Source], ReadOnly: v.ReadOnly})
		case isVolume:
			if s.addPersistentVolume(at, v.Source, v) {
				pathOf[v.Source] = v.Target
			}
		case v.Type != types.VolumeTypeBind:
			s.AddNote(migrate.Missing, at, "nothing is mounted at %s: Perigee has no volumes of type %s", v.Target,
				v.Type)
		case filepath.IsLocal(s.project.relative(v.Source)):
			copies = append(copies, s.addProjectMount(at, v))
		case s.mount(at, api.Volume{Path: v.Target, Host: path.Clean(v.Source), ReadOnly: v.ReadOnly}):
			s.AddNote(migrate.Decide, at, "an operator must add `%s` to `images.volumes`, and it must exist on every "+
				"agent; a task on another agent sees other data", path.Clean(v.Source))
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
		s.AddNote(migrate.Changed, at, "is writable: a persistent volume cannot be read-only")
	}
	s.reportSharing(at, v)
	return true
}

// reportSharing adds a note if another service mounts the same data, and one of the two may write to it.
func (s *service) reportSharing(at string, v types.ServiceVolumeConfig) {
	all := s.project.Services
	for _, name := range s.project.ServiceNames() {
		if name != s.From && slices.ContainsFunc(all[name].Volumes, func(other types.ServiceVolumeConfig) bool {
			return other.Source == v.Source && (!other.ReadOnly || !v.ReadOnly)
		}) {
			s.AddNote(migrate.Missing, at,
				"**%s is no longer shared** with %s: make one service a sidecar of the other, "+
					"or mount shared storage on the agents", v.Target, name)
		}
	}
}
