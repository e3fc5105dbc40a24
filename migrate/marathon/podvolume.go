package marathon

import (
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

func (b *builder) addPodVolumes(volumes value, containers []value) {
	all := volumes.items()
	paths := make([][]string, len(all))
	for _, c := range containers {
		for _, mount := range c.get("volumeMounts").items() {
			name, at := mount.get("name").text(), path.Clean(mount.get("mountPath").text())
			switch i := slices.IndexFunc(all, func(v value) bool { return v.get("name").text() == name }); {
			case i < 0:
				b.note(migrate.Missing, mount, "is left out: the pod has no volume %s", name)
			case all[i].has("host", "secret"):
				b.addVolume(all[i], api.Volume{
					Path: at, Host: all[i].get("host").text(), ReadOnly: mount.get("readOnly").flag(false),
				})
			case !slices.Contains(paths[i], at):
				paths[i] = append(paths[i], at)
			}
		}
	}
	for i, v := range all {
		if len(paths[i]) > 0 {
			b.addSharedVolume(v, paths[i])
		}
	}
}

// addSharedVolume gives all paths of a scratch or persistent volume the same files. The volume itself is at an absolute
// path in an image, and otherwise in the sandbox.
func (b *builder) addSharedVolume(v value, paths []string) {
	s := b.Spec
	first := max(0, slices.IndexFunc(paths, func(at string) bool { return path.IsAbs(at) == (s.Image != "") }))
	source := paths[first]
	b.addVolume(v, api.Volume{Path: source})
	if v.has("persistent") {
		source = s.Volumes[len(s.Volumes)-1].Path // it may have moved
	}
	for _, at := range slices.Delete(paths, first, first+1) {
		switch {
		case !path.IsAbs(at):
			s.Setup = append(s.Setup, linkInSandbox(at, source))
		case s.Image == "":
			b.reportUnmounted(v, at)
		default:
			s.Volumes = append(s.Volumes, api.Volume{Path: at, SameAs: source})
		}
	}
}

// linkInSandbox returns a command that creates a symbolic link. Relative paths start at the sandbox.
func linkInSandbox(link, target string) string {
	if !path.IsAbs(target) {
		target = strings.Repeat("../", strings.Count(link, "/")) + target
	}
	line := `cd "$MESOS_SANDBOX" && `
	if dir := path.Dir(link); dir != "." {
		line += shellLine("mkdir", "-p", dir) + " && "
	}
	return line + shellLine("ln", "-s", target, link)
}
