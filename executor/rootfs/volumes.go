package rootfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// ImageVolume is a VOLUME in the calling thread's image.
type ImageVolume struct {
	Dir       string   // resolved
	submounts []string // the outermost ones
}

// FindImageVolume creates the directory of a VOLUME if necessary. It returns nil if the path is in another mount.
func FindImageVolume(path string) (*ImageVolume, error) {
	dir, err := MakeImageDir(path)
	if dir == "" || err != nil {
		return nil, err
	}
	submounts, err := outermostMountsOfThread(dir)
	return &ImageVolume{dir, submounts}, err
}

// Size returns the bytes of the image's files in the volume.
func (v *ImageVolume) Size() (bytes int64) {
	_ = filepath.Walk(v.Dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err // MountCopy reports it
		}
		if info.IsDir() && slices.Contains(v.submounts, path) {
			return fs.SkipDir
		}
		bytes += info.Size()
		return nil
	})
	return bytes
}

// MountCopy covers the volume with the directory backing, which may be inside it. If that does not exist, it is
// created with the image's files. The mounts in the volume stay at their paths.
func (v *ImageVolume) MountCopy(ctx context.Context, backing string) error {
	if info, err := os.Lstat(backing); err != nil || !info.IsDir() {
		if err := copyTree(ctx, v.Dir, backing, append([]string{backing}, v.submounts...)); err != nil {
			return err
		}
	}
	if err := unix.Chdir(v.Dir); err != nil { // relative paths then lead to the covered directory
		return err
	}
	if err := bindLikeRoot(backing, v.Dir); err != nil {
		return err
	}
	for _, point := range v.submounts {
		if err := restoreMount(strings.TrimPrefix(point, v.Dir+"/"), point); err != nil {
			return fmt.Errorf("preserve the mount %s: %w", point, err)
		}
	}
	return unix.Chdir("/")
}

// bindLikeRoot mounts source with the image's restrictions instead of its own, such as noexec.
func bindLikeRoot(source, target string) error {
	var root unix.Statfs_t
	if err := errors.Join(unix.Statfs("/", &root), unix.Mount(source, target, "", unix.MS_BIND, "")); err != nil {
		return err
	}
	err := unix.Mount("", target, "", unix.MS_REMOUNT|unix.MS_BIND|restrictions(&root), "")
	if errors.Is(err, unix.EPERM) { // a user namespace cannot lift them
		return nil
	}
	return err
}

// restoreMount makes a covered mount visible again.
func restoreMount(covered, point string) error {
	info, statErr := os.Stat(covered)
	target, err := Resolve(point)
	if err = errors.Join(err, statErr); err != nil {
		return err
	}
	if err := makeMountPoint(target, info.IsDir()); err != nil {
		return err
	}
	err = unix.Mount(covered, target, "", unix.MS_BIND|unix.MS_REC, "")
	if errors.Is(err, unix.ENOENT) && slices.Contains(nameFiles, point) { // deleted on the agent; tasks replace it
		return nil
	}
	return err
}
