package marathon

import (
	"maps"
	"path"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

func (b *builder) addVolumes(volumes value) {
	all := volumes.items()
	mounts := b.persistentMounts(all)
	merged := slices.Collect(maps.Values(mounts))
	for i, v := range all {
		at := v.get("containerPath")
		if j, ok := mounts[i]; ok {
			at = all[j].get("containerPath")
		} else if slices.Contains(merged, i) {
			continue
		}
		b.addVolume(v, api.Volume{
			Path: at.text(), Host: v.get("hostPath").text(),
			ReadOnly: v.get("mode").enum("RW", "RO") == "RO",
		})
	}
}

// addVolume mounts the volume that v defines.
func (b *builder) addVolume(v value, mount api.Volume) {
	mount.Path = path.Clean(mount.Path)
	switch {
	case v.has("persistent"):
		b.addPersistentVolume(v, mount.Path)
	case v.has("external"):
		b.note(migrate.Missing, v, "the volume at %s is left out, so **its data is lost with each task**: keep this "+
			"in the old scheduler, or copy the data to a persistent volume", mount.Path)
	case v.has("secret"):
		b.addSecretFile(v, mount.Path)
	case mount.Host != "" && !path.IsAbs(mount.Host):
		b.note(migrate.Missing, v, "%s is not mounted at %s, so **data there is lost with each task**: Perigee "+
			"mounts no named volumes or paths of the sandbox; use a persistent volume, a host volume or `files`",
			mount.Host, mount.Path)
	case mount.Host == "" && !path.IsAbs(mount.Path):
		if line := "mkdir -p \"$MESOS_SANDBOX\"/" + shellLine(mount.Path); !slices.Contains(b.Spec.Setup, line) {
			b.Spec.Setup = append(b.Spec.Setup, line)
		}
	case b.Spec.Image == "" || !path.IsAbs(mount.Path):
		b.reportUnmounted(v, mount.Path)
	case path.Clean(mount.Host) == "/":
		b.note(migrate.Missing, v, migrate.RootVolumeDetail)
	default:
		b.mount(v, mount)
	}
}

func (b *builder) reportUnmounted(v value, at string) {
	b.note(migrate.Missing, v, "nothing is mounted at %s, so **data there does not reach the volume**: "+
		"`volumes` need an image and an absolute path; without an image, use the agent's path", at)
}

func (b *builder) mount(v value, mount api.Volume) {
	if mount.Host == "" {
		mount.ReadOnly = false
		b.note(migrate.Changed, v, migrate.ScratchDetail, mount.Path)
	} else {
		mount.Host = path.Clean(mount.Host)
		b.note(migrate.Decide, v, "an operator must add `%s` to `images.volumes`; it must exist on agents", mount.Host)
	}
	if !slices.Contains(b.Spec.Volumes, mount) {
		b.Spec.Volumes = append(b.Spec.Volumes, mount)
	}
}

func (b *builder) addSecretFile(v value, at string) {
	name, file := jobName(at), api.Secret{From: b.secretSource(v.get("secret")), File: true}
	for b.Spec.Secrets[name].From != "" && b.Spec.Secrets[name] != file {
		name += "_"
	}
	migrate.Put(&b.Spec.Secrets, name, file)
	b.note(migrate.Decide, v, "the file is no longer at %s: let the program read `$PERIGEE_SECRETS/%s`", at, name)
}
