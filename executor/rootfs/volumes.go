package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Limits of CopyUpVolumes for each VOLUME. An overlay syncs every file that it copies up, and the task waits for that.
const maxCopiedFiles, maxCopiedBytes = 1000, 256 << 20

// CopyUpVolumes moves the directories in an image's VOLUMEs to the upper layer of the container's own overlay, which
// fails to rename those of the image with EXDEV. Docker copies a VOLUME, so images rely on that.
func CopyUpVolumes(volumes []string) error {
	for _, volume := range volumes {
		dir, err := Resolve(volume)
		if err != nil {
			continue // the image has no files there
		}
		staging := filepath.Join(dir, ".perigee-copy")
		for _, path := range copyableDirs("/", dir) {
			err := unix.Rename(path, staging)
			if errors.Is(err, unix.EXDEV) {
				err = moveTree(path, staging)
			} else if err != nil {
				continue // nor could the task rename it
			}
			if err == nil {
				err = unix.Rename(staging, path)
			}
			if err != nil {
				return fmt.Errorf("copy %s in the image's VOLUME: %w", path, err)
			}
		}
	}
	return nil
}

// copyableDirs returns the directories in a VOLUME that are wholly on the mount of root, as far as they fit within
// the limits.
func copyableDirs(root, volume string) (dirs []string) {
	image, _ := mountID(root)
	entries, _ := os.ReadDir(volume) // the image need not have it
	var files, bytes int64
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		dir, filesBefore, bytesBefore := filepath.Join(volume, e.Name()), files, bytes
		err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err != nil {
				return err
			}
			files, bytes = files+1, bytes+info.Size()
			if id, err := mountID(path); err != nil || id != image || files > maxCopiedFiles || bytes > maxCopiedBytes {
				return errors.ErrUnsupported
			}
			return nil
		})
		if err == nil {
			dirs = append(dirs, dir)
		} else {
			files, bytes = filesBefore, bytesBefore
		}
	}
	return dirs
}

// moveTree moves a directory by creating another. The overlay copies each file that is renamed, with its attributes.
func moveTree(from, to string) error {
	var stat unix.Stat_t
	entries, err := os.ReadDir(from)
	if err = errors.Join(err, unix.Lstat(from, &stat), os.Mkdir(to, 0o700)); err != nil {
		return err
	}
	for _, e := range entries {
		move := os.Rename
		if e.IsDir() {
			move = moveTree
		}
		if err := move(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	times := []unix.Timespec{stat.Atim, stat.Mtim}
	return errors.Join(copyAccess(to, &stat), unix.UtimesNano(to, times), os.Remove(from))
}
