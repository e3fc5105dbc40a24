package artifact

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// Parallelism is how many processors fetching an artifact can use.
const Parallelism = 4

// copyBatch is how many files of a directory one goroutine copies at a time.
const copyBatch = 64

// treeCopy is the state of CopyTo.
type treeCopy struct {
	from      string
	noReflink atomic.Bool
	mu        sync.Mutex
	linked    map[uint64]string // the first copy of each file that has hard links, by inode
}

// CopyTo copies the tree into a sandbox, in parallel. It reports whether the files share their blocks with the tree,
// as they can on XFS and Btrfs.
func (t *Tree) CopyTo(ctx context.Context, sandbox Sandbox) (isReflink bool, err error) {
	if t.file != "" {
		if err := sandbox.checkUnused(t.file); err != nil {
			return false, err
		}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	c := &treeCopy{from: t.Dir, linked: map[uint64]string{}}
	work := make(chan func(*writer) error)
	var workers sync.WaitGroup
	for range min(Parallelism, t.Entries/copyBatch+1) {
		w, err := sandbox.newWriter()
		if err != nil {
			fail(err)
			break
		}
		workers.Go(func() {
			defer w.close()
			for f := range work {
				if err := f(w); err != nil {
					fail(err)
				}
			}
		})
	}
	if w, err := sandbox.newWriter(); err != nil {
		fail(err)
	} else {
		defer w.close()
		if err := c.copyDir(ctx, w, ".", work); err != nil {
			fail(err)
		}
	}
	close(work)
	workers.Wait()
	return !c.noReflink.Load(), context.Cause(ctx)
}

// copyDir creates the subdirectories of dir, and leaves its files to the workers.
func (c *treeCopy) copyDir(ctx context.Context, w *writer, dir string, work chan<- func(*writer) error) error {
	entries, err := os.ReadDir(filepath.Join(c.from, dir))
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(slices.DeleteFunc(slices.Clone(entries), fs.DirEntry.IsDir), copyBatch) {
		copyFiles := func(w *writer) error {
			for _, e := range batch {
				name := path.Join(dir, e.Name())
				if err := c.copyFile(w, name, e.Type()); err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
			}
			return nil
		}
		select {
		case work <- copyFiles:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		name := path.Join(dir, e.Name())
		info, err := e.Info()
		if err == nil {
			err = w.writeDir(name, info.Mode())
		}
		if err == nil {
			err = c.copyDir(ctx, w, name, work)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *treeCopy) copyFile(w *writer, name string, kind fs.FileMode) error {
	if kind == fs.ModeSymlink {
		target, err := os.Readlink(filepath.Join(c.from, name))
		if err != nil {
			return err
		}
		return w.writeSymlink(name, target)
	}
	src, err := os.Open(filepath.Join(c.from, name))
	if err != nil {
		return err
	}
	defer src.Close()
	info, err := src.Stat()
	if err != nil {
		return err
	}
	if stat := info.Sys().(*syscall.Stat_t); stat.Nlink > 1 {
		c.mu.Lock()
		defer c.mu.Unlock()
		if first, ok := c.linked[stat.Ino]; ok {
			return w.writeHardLink(name, first)
		}
		c.linked[stat.Ino] = name
	}
	return w.writeFile(name, info.Mode().Perm(), info.ModTime(), func(dst rawFile) error {
		w.reflinks = !c.noReflink.Load() && unix.IoctlFileClone(int(dst), int(src.Fd())) == nil
		if w.reflinks {
			return nil
		}
		c.noReflink.Store(true)
		_, err := w.copy(dst, struct{ io.Reader }{src})
		return err
	})
}
