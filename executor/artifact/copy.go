package artifact

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/cachedir"
)

// Parallelism is how many processors fetching an artifact can use.
const Parallelism = 4

const (
	// copyBatch is how many files of a directory one goroutine copies at a time.
	copyBatch = 64
	// maxQueuedBatches is how far the creation of directories may be ahead of their files.
	maxQueuedBatches = 64
	// sendfileChunk is how many bytes of a large file are copied between checks for cancellation.
	sendfileChunk = 4 << 20
	// sectorSize is the unit of a file's Blocks.
	sectorSize = 512
)

// treeCopy is a copy of a tree in progress.
type treeCopy struct {
	from      *Tree
	batches   chan fileBatch
	stamp     atomic.Uint64 // of the originals that it has copied
	noReflink atomic.Bool

	mu     sync.Mutex
	linked map[uint64]string // the first copy of each file that has hard links, by inode
}

// fileBatch is some files and links of one directory.
type fileBatch struct {
	dir   string
	files []fs.DirEntry
}

// copyTo copies the tree into a sandbox, and returns ErrDamaged unless the copy is complete. It reports whether the
// files share their blocks with the tree, as they can on XFS and Btrfs. After an error, the artifact can be written
// to the same sandbox again.
func (t *Tree) copyTo(ctx context.Context, sandbox Sandbox) (isReflink bool, err error) {
	isOneFile := t.file != ""
	if isOneFile {
		if err := sandbox.checkUnused(t.file); err != nil {
			return false, err
		}
	}
	sandbox.Manifest.addOriginal(t)
	c := &treeCopy{from: t}
	err = c.run(ctx, sandbox, ".")
	err = t.checkCopy(c.stamp.Load(), err)
	if err != nil && isOneFile {
		_ = sandbox.Root.Remove(t.file) // it may not exist
	}
	return !c.noReflink.Load(), err
}

// run copies a directory of the tree, in parallel.
func (c *treeCopy) run(ctx context.Context, sandbox Sandbox, dir string) error {
	defer BeginCopy(ctx)()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	c.batches = make(chan fileBatch, maxQueuedBatches)
	c.linked = map[uint64]string{}
	withWriter := func(write func(*writer) error) {
		w, err := sandbox.newWriter()
		if err == nil {
			defer w.close()
			err = write(w)
		}
		if err != nil {
			fail(err)
		}
	}
	var workers sync.WaitGroup
	for range min(Parallelism, c.from.Entries/copyBatch+1) {
		workers.Go(func() { withWriter(func(w *writer) error { return c.copyBatches(ctx, w) }) })
	}
	withWriter(func(w *writer) error { return c.copyDir(ctx, w, dir) })
	close(c.batches)
	workers.Wait()
	return context.Cause(ctx)
}

// copyDir creates a directory with its subdirectories, and leaves its files to the workers.
func (c *treeCopy) copyDir(ctx context.Context, w *writer, dir string) error {
	original := filepath.Join(c.from.Dir, dir)
	info, statErr := os.Lstat(original)
	entries, readErr := os.ReadDir(original)
	if err := errors.Join(statErr, readErr); err != nil {
		return err
	}
	if err := w.writeDir(dir, info.Mode()); err != nil {
		return err
	}
	for files := range slices.Chunk(slices.DeleteFunc(slices.Clone(entries), fs.DirEntry.IsDir), copyBatch) {
		select {
		case c.batches <- fileBatch{dir, files}:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		name := path.Join(dir, e.Name())
		c.stamp.Add(stampOfDir(name))
		if err := c.copyDir(ctx, w, name); err != nil {
			return err
		}
	}
	return nil
}

func (c *treeCopy) copyBatches(ctx context.Context, w *writer) error {
	for batch := range c.batches {
		if err := c.copyBatch(ctx, w, batch); err != nil {
			return err
		}
	}
	return nil
}

func (c *treeCopy) copyBatch(ctx context.Context, w *writer, batch fileBatch) error {
	dir, err := cachedir.OpenAt(unix.AT_FDCWD, filepath.Join(c.from.Dir, batch.dir))
	if err != nil {
		return err
	}
	defer dir.Close()
	for _, e := range batch.files {
		name := path.Join(batch.dir, e.Name())
		if e.Type() == fs.ModeSymlink {
			err = c.copySymlink(w, int(dir.Fd()), name)
		} else {
			err = c.copyFile(ctx, w, int(dir.Fd()), name)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return context.Cause(ctx)
}

func (c *treeCopy) copySymlink(w *writer, dir int, name string) error {
	var stat unix.Stat_t
	if err := unix.Fstatat(dir, path.Base(name), &stat, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	c.stamp.Add(stampOf(name, &stat))
	target, err := os.Readlink(filepath.Join(c.from.Dir, name))
	if err != nil {
		return err
	}
	return w.writeSymlink(name, target)
}

func (c *treeCopy) copyFile(ctx context.Context, w *writer, dir int, name string) error {
	src, err := unix.Openat(dir, path.Base(name), unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(src)
	var stat unix.Stat_t
	if err := unix.Fstat(src, &stat); err != nil {
		return err
	}
	if err := c.writeCopy(ctx, w, name, rawFile(src), &stat); err != nil {
		return err
	}
	err = unix.Fstat(src, &stat) // it may have been modified meanwhile
	c.stamp.Add(stampOf(name, &stat))
	return err
}

func (c *treeCopy) writeCopy(ctx context.Context, w *writer, name string, src rawFile, stat *unix.Stat_t) error {
	if stat.Nlink > 1 {
		c.mu.Lock()
		defer c.mu.Unlock()
		if first, ok := c.linked[stat.Ino]; ok {
			return w.writeHardLink(name, first)
		}
		c.linked[stat.Ino] = name
	}
	return w.writeFile(name, fs.FileMode(stat.Mode).Perm(), time.Unix(stat.Mtim.Unix()), func(dst rawFile) error {
		w.clones = !c.noReflink.Load() && unix.IoctlFileClone(int(dst), int(src)) == nil
		if w.clones {
			return nil
		}
		c.noReflink.Store(true)
		isSparse := stat.Blocks*sectorSize < stat.Size
		if stat.Size > sendfileChunk && !isSparse {
			if err := w.copyInKernel(ctx, dst, src); !errors.Is(err, errors.ErrUnsupported) {
				return err
			}
		}
		_, err := w.copyContent(dst, io.LimitReader(cancelableReader{ctx, src}, stat.Size), isSparse)
		return err
	})
}

// copyInKernel copies a large file without a buffer, while another goroutine reads it for its sum. It returns
// errors.ErrUnsupported, with both files unchanged, if their file systems cannot do that.
func (w *writer) copyInKernel(ctx context.Context, dst, src rawFile) error {
	var offset int64 // leaves src's own to the reader
	sent, err := unix.Sendfile(int(dst), int(src), &offset, sendfileChunk)
	if err != nil { // the ordinary copy reports any other cause
		return errors.ErrUnsupported
	}
	summed := make(chan error)
	go func() {
		_, err := w.copy(&w.sum, cancelableReader{ctx, src})
		summed <- err
	}()
	for sent != 0 && err == nil {
		sent, err = unix.Sendfile(int(dst), int(src), &offset, sendfileChunk)
		if err == nil || errors.Is(err, unix.EINTR) {
			err = context.Cause(ctx)
		}
	}
	return cmp.Or(err, <-summed)
}

// cancelableReader lets a task be stopped while a large file is copied.
type cancelableReader struct {
	ctx context.Context
	io.Reader
}

func (r cancelableReader) Read(p []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	return r.Reader.Read(p)
}
