package marathon

import (
	"cmp"
	"path"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// persistentMounts returns, by the index of each persistent volume of an app, the index of the volume that mounts it in
// the image. Marathon puts a persistent volume in the sandbox, and a second entry names it as its hostPath.
func (b *builder) persistentMounts(volumes []value) map[int]int {
	mounts := map[int]int{}
	for i, v := range volumes {
		if !v.has("persistent") || b.Spec.Image == "" {
			continue
		}
		if j := slices.IndexFunc(volumes, func(m value) bool {
			return path.Clean(m.get("hostPath").text()) == path.Clean(v.get("containerPath").text()) &&
				path.IsAbs(m.get("containerPath").text())
		}); j >= 0 {
			mounts[i] = j
		}
	}
	return mounts
}

// addPersistentVolume translates the persistent volume that v defines.
func (b *builder) addPersistentVolume(v value, at string) {
	taken := nameSet{}
	for _, other := range b.Spec.Volumes {
		taken[other.Name] = true
	}
	volume := api.Volume{
		Name: taken.claim("volume", cmp.Or(v.get("name").text(), v.get("containerPath").text())),
		Path: at, Size: mebibytes(b.clamp(v.get("persistent.size"), 0, 1, maxNumber)),
	}
	switch disk := v.get("persistent.type"); disk.enum("root", "path", "mount") {
	case "mount":
		volume.Disk = api.DiskMount
	case "path":
		b.note(migrate.Missing, disk, "Perigee uses no path disks: the volume is on the root disk, or set `disk: mount`")
	}
	if !migrate.Accepts(api.Spec{Image: b.Spec.Image, Volumes: []api.Volume{volume}}, "volumes[0].path") {
		volume.Path = "volume-" + volume.Name
		if b.Spec.Image != "" {
			volume.Path = "/" + volume.Path
		}
		b.note(migrate.Missing, v, "the volume is at %s, so **data at %s is lost with each task**: let the program "+
			"use the new path", volume.Path, at)
	}
	b.Spec.Volumes = append(b.Spec.Volumes, volume)
	b.note(migrate.Decide, v, "**the data is not moved**: each instance starts with an empty volume %s; restore or "+
		"replicate the data before you delete the app, which destroys Marathon's volumes", volume.Name)
}
