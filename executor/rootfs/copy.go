package rootfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// copyTree copies a directory like cp -a, except for the paths in omit. No process may change it meanwhile.
func copyTree(ctx context.Context, from, to string, omit []string) error {
	return treeCopy{omit, map[inode]string{}}.copy(ctx, from, to)
}

type inode struct{ device, number uint64 }

type treeCopy struct {
	omit   []string
	linked map[inode]string // the first copy of each file with hard links
}

func (c treeCopy) copy(ctx context.Context, from, to string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	var stat unix.Stat_t
	err := unix.Lstat(from, &stat)
	if err != nil {
		return fmt.Errorf("stat %s: %w", from, err)
	}
	kind := stat.Mode & unix.S_IFMT
	if kind != unix.S_IFDIR && stat.Nlink > 1 {
		id := inode{stat.Dev, stat.Ino}
		if first, ok := c.linked[id]; ok {
			return os.Link(first, to)
		}
		c.linked[id] = to
	}
	switch kind {
	case unix.S_IFDIR:
		err = c.copyDir(ctx, from, to)
	case unix.S_IFREG:
		err = copyContent(from, to)
	case unix.S_IFLNK:
		err = copyLink(from, to)
	default:
		err = os.NewSyscallError("mknod "+to, unix.Mknod(to, kind, int(stat.Rdev)))
	}
	if err != nil {
		return err
	}
	return copyAttributes(from, to, &stat)
}

func (c treeCopy) copyDir(ctx context.Context, from, to string) error {
	entries, err := os.ReadDir(from)
	if err = errors.Join(err, os.Mkdir(to, 0o700)); err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(from, e.Name())
		if slices.Contains(c.omit, path) {
			continue
		}
		if err := c.copy(ctx, path, filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

func copyContent(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

func copyLink(from, to string) error {
	target, err := os.Readlink(from)
	if err != nil {
		return err
	}
	return os.Symlink(target, to)
}

func copyAttributes(from, to string, stat *unix.Stat_t) (err error) {
	if stat.Mode&unix.S_IFMT == unix.S_IFLNK {
		err = os.Lchown(to, int(stat.Uid), int(stat.Gid))
	} else {
		err = errors.Join(copyAccess(to, stat), copyXattrs(from, to)) // a change of the owner drops file capabilities
	}
	times := []unix.Timespec{stat.Atim, stat.Mtim}
	return errors.Join(err, unix.UtimesNanoAt(unix.AT_FDCWD, to, times, unix.AT_SYMLINK_NOFOLLOW))
}

// copyXattrs copies the extended attributes that the target's file system supports. SELinux chooses its own label.
func copyXattrs(from, to string) error {
	names, err := readSized(func(buffer []byte) (int, error) { return unix.Llistxattr(from, buffer) })
	if err != nil && !errors.Is(err, unix.ENOTSUP) {
		return fmt.Errorf("list the attributes of %s: %w", from, err)
	}
	for name := range strings.SplitSeq(string(names), "\x00") {
		if name == "" || name == "security.selinux" {
			continue
		}
		value, err := readSized(func(buffer []byte) (int, error) { return unix.Lgetxattr(from, name, buffer) })
		if err == nil {
			err = unix.Lsetxattr(to, name, value, 0)
		}
		if err != nil && !errors.Is(err, unix.ENOTSUP) {
			return fmt.Errorf("copy the attribute %s of %s: %w", name, from, err)
		}
	}
	return nil
}

// readSized returns the result of a system call that reports its size when it gets no buffer.
func readSized(read func(buffer []byte) (int, error)) ([]byte, error) {
	size, err := read(nil)
	if err != nil || size == 0 {
		return nil, err
	}
	buffer := make([]byte, size)
	size, err = read(buffer)
	return buffer[:max(size, 0)], err
}
