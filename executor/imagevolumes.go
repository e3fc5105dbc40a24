package executor

import (
	"crypto/rand"
	"fmt"
	"log"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/rootfs"
)

// As in Docker, a VOLUME is a mounted copy of the image's directory. On an overlay, the first write to one of the
// image's files would separate it from its hard links and its mappings.

// hiddenCopy returns the name of a copy that stays in the container's own file system, inside the directory that it
// covers. No image has that name.
var hiddenCopy = sync.OnceValue(func() string { return ".perigee-" + rand.Text() })

// mountImageVolumes mounts each VOLUME of the calling thread's image, before the job's volumes, and returns the mount
// points. store is the directory for the copies, or "" if there is none.
func (t *task) mountImageVolumes(image *api.ImageConfig, store string) (points []string, err error) {
	for i, path := range image.Volumes {
		v, err := rootfs.FindImageVolume(path)
		if err != nil {
			log.Printf("the VOLUME %s is not a mount point: %v", path, err)
			continue
		}
		if v == nil || t.isInJobVolume(v.Dir) {
			continue
		}
		if err := t.mountImageVolume(v, store, strconv.Itoa(i)); err != nil {
			return nil, fmt.Errorf("copy the image's VOLUME %s: %w", path, err)
		}
		points = append(points, v.Dir)
	}
	return points, nil
}

// mountImageVolume chooses the place for a copy. Mesos counts the container's own file system toward resources.disk,
// but not the store. The task's writes should count, while the image's files must not use up the limit.
func (t *task) mountImageVolume(v *rootfs.ImageVolume, store, name string) error {
	const (
		negligibleShare = 0.01
		excessiveShare  = 0.5
	)
	limit := t.definition.Spec.Needs().Disk
	isLimited := limit > 0 && !t.config.InDocker
	var share float64
	if isLimited {
		share = float64(v.Size()) / float64(limit)
	}
	shouldCount := isLimited && share <= negligibleShare
	switch {
	case store != "" && !shouldCount:
		return v.MountCopy(t.ctx, filepath.Join(store, name))
	case share > excessiveShare:
		log.Printf("the VOLUME %s is not copied: resources.disk is too small for that", v.Dir)
		return rootfs.KeepWritable(v.Dir)
	}
	return v.MountCopy(t.ctx, filepath.Join(v.Dir, hiddenCopy()))
}

// isInJobVolume reports whether a scratch or persistent volume will cover a resolved path.
func (t *task) isInJobVolume(path string) bool {
	return t.definition.Image != nil && slices.ContainsFunc(t.sandboxMounts(), func(s sandboxMount) bool {
		point, err := rootfs.Resolve(s.path)
		return err == nil && strings.HasPrefix(path+"/", point+"/")
	})
}
