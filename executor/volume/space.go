package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
)

// maxDepth limits the directories that a measurement keeps open.
const maxDepth = 256

// Measure returns the space of a volume. Unless it has a file system to itself, that takes a walk like du(1).
func (v *Volume) Measure(ctx context.Context) (space api.VolumeSpace, err error) {
	var s unix.Statfs_t
	if err := unix.Fstatfs(int(v.lock.Fd()), &s); err != nil {
		return space, os.NewSyscallError("fstatfs", err)
	}
	if s.Files == 0 || s.Ffree > 0 { // without inodes, it is full
		space.Free = int64(s.Bavail) * s.Frsize
	}
	// Mesos accepts any directory as a mount disk, and operators declare a little less than a disk has.
	if v.Mount != "" && s.Blocks > 0 && int64(s.Blocks)*s.Frsize <= int64(v.Size+v.Size/4) {
		space.Used = int64(s.Blocks-s.Bfree) * s.Frsize
		return space, nil
	}
	dir, err := v.root.Open(".")
	if err != nil {
		return space, err
	}
	defer dir.Close()
	space.Used, err = diskUsage(ctx, int(dir.Fd()), api.VolumeData, 0)
	return space, err
}

// diskUsage returns the bytes of a tree that may change meanwhile. It follows no symbolic links.
func diskUsage(ctx context.Context, parent int, name string, depth int) (int64, error) {
	var s unix.Stat_t
	if err := unix.Fstatat(parent, name, &s, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return 0, unlessRemoved(err)
	}
	sum := s.Blocks * 512
	if s.Mode&unix.S_IFMT != unix.S_IFDIR {
		return sum / max(int64(s.Nlink), 1), nil // each hard link has its share, so that none needs to be remembered
	}
	if depth > maxDepth {
		return 0, fmt.Errorf("it has more than %d levels of directories", maxDepth)
	}
	fd, err := unix.Openat(parent, name, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, unlessRemoved(err)
	}
	dir := os.NewFile(uintptr(fd), name)
	defer dir.Close()
	for ctx.Err() == nil {
		names, err := dir.Readdirnames(256)
		if errors.Is(err, io.EOF) {
			return sum, nil
		} else if err != nil {
			return sum, unlessRemoved(err)
		}
		for _, name := range names {
			n, err := diskUsage(ctx, fd, name, depth+1)
			if err != nil {
				return 0, err
			}
			sum += n
		}
	}
	return 0, ctx.Err()
}

func unlessRemoved(err error) error {
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	return err
}
