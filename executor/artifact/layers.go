package artifact

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Layers are the trees below a sandbox in an overlay, in the order of the job's artifacts. Later ones are on top.
type Layers []*Tree

// Dirs returns the directories from the bottom up. An overlay rejects duplicates, so it keeps only the topmost.
func (l Layers) Dirs() (dirs []string) {
	for i, tree := range l {
		if !slices.ContainsFunc(l[i+1:], func(above *Tree) bool { return above.Dir == tree.Dir }) {
			dirs = append(dirs, tree.Dir)
		}
	}
	return dirs
}

// CopyDir copies one directory, with its mode, from the layers that have it.
func (l Layers) CopyDir(ctx context.Context, sandbox Sandbox, dir string) error {
	for _, tree := range l {
		if !exists(filepath.Join(tree.Dir, dir)) {
			continue
		}
		if err := (&treeCopy{from: tree}).run(ctx, sandbox, dir); err != nil {
			return err
		}
	}
	return nil
}

// isPerigees reports whether a directory in the sandbox is a volume, or is otherwise not the task's.
func isPerigees(name string) bool { return strings.HasPrefix(name, ".perigee-") }

// IsUnchanged reports whether a file or link in the overlay merged is what an artifact has at that path.
func (l Layers) IsUnchanged(upper, merged *os.Root, name string) bool {
	for _, tree := range slices.Backward(l) {
		before, err := os.Lstat(filepath.Join(tree.Dir, name))
		if err != nil {
			continue
		}
		// A file that was not copied up keeps its inode, of which an overlay may use the high bits. But it may have
		// been changed through another hard link.
		_, notCopied := upper.Lstat(name)
		now, err := merged.Lstat(name)
		inode := func(info fs.FileInfo) uint32 { return uint32(info.Sys().(*syscall.Stat_t).Ino) }
		if err == nil && notCopied != nil && inode(now) == inode(before) && now.ModTime().Equal(before.ModTime()) &&
			before.Sys().(*syscall.Stat_t).Nlink == 1 {
			return true
		}
		return isUnchanged(merged, name, tree)
	}
	return false
}

// Tidy leaves only the task's own files in the upper layer. It removes the overlay's marks for deleted files, and what
// the overlay has copied there although the task has not changed its content.
func (l Layers) Tidy(upper *os.Root) error {
	_, err := l.tidy(upper, ".")
	return err
}

// tidy returns the number of entries that are left in dir. l has only the layers that have dir.
func (l Layers) tidy(upper *os.Root, dir string) (left int, err error) {
	file, err := upper.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return 0, err
	}
	entries, err := file.ReadDir(-1)
	file.Close()
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		below := slices.DeleteFunc(slices.Clone(l), func(t *Tree) bool {
			info, err := os.Lstat(filepath.Join(t.Dir, name))
			return err != nil || info.Mode().Type() != e.Type()
		})
		isLeftover := false
		switch {
		case isPerigees(name):
		case e.Type()&fs.ModeCharDevice != 0: // a whiteout
			isLeftover = true
		case e.IsDir():
			n, dirErr := below.tidy(upper, name)
			isLeftover, err = n == 0 && dirErr == nil && len(below) > 0, errors.Join(err, dirErr)
		case len(below) > 0:
			isLeftover = isUnchanged(upper, name, below[len(below)-1])
		}
		if isLeftover {
			err = errors.Join(err, upper.Remove(name))
		} else {
			left++
		}
	}
	return left, err
}

// isUnchanged reports whether a file or link in a directory equals its original.
func isUnchanged(dir *os.Root, name string, tree *Tree) bool {
	original := filepath.Join(tree.Dir, name)
	now, err := dir.Lstat(name)
	before, beforeErr := os.Lstat(original)
	if err != nil || beforeErr != nil || now.Size() != before.Size() || !now.ModTime().Equal(before.ModTime()) {
		return false
	}
	if !now.Mode().IsRegular() {
		target, err := dir.Readlink(name)
		want, _ := os.Readlink(original)
		return err == nil && target == want
	}
	a, err := dir.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer a.Close()
	b, err := os.OpenInRoot(tree.Dir, name) // its links may lead anywhere
	if err != nil {
		return false
	}
	defer b.Close()
	size := min(now.Size()+1, chunkSize)
	for x, y := make([]byte, size), make([]byte, size); ; { // archives often give all files the same time
		n, err := io.ReadFull(a, x)
		m, _ := io.ReadFull(b, y)
		if isEqual := bytes.Equal(x[:n], y[:m]); !isEqual || err != nil {
			return isEqual && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF))
		}
	}
}
