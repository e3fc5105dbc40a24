package artifact

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path"
	"path/filepath"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/lockfile"
	"github.com/perigee-sched/perigee/internal/retry"
)

// The cache has a tree for each combination of an artifact, a reader, and its place in the sandbox:
//
//	trees/KEY/files   what the artifact adds to a sandbox
//	trees/KEY/info    a treeInfo
//	trees/KEY/stamp   a hash of the files' names, sizes and times; its modification time is the last check for damage
//	trees/KEY/synced  marks that the files have reached the disk
//	trees/KEY.part    a tree that is being created or removed
//	trees/KEY.lock    as for a file; its modification time is the last use
//
// The files belong to the user, since an overlay shows their owner. But only root can enter trees.
const treesDir = "trees"

// Tree is a directory with a verified, unpacked artifact. The cache does not evict it before Close.
type Tree struct {
	Dir string
	treeInfo
	file  string   // the name of its only file, unless it is an archive
	lock  *os.File // nil outside of the cache
	isNew bool
}

type treeInfo struct {
	treeSize
	Boot    string `json:"boot"`    // the boot ID of the kernel that has written the files
	Created int64  `json:"created"` // Unix time
}

type treeSize struct {
	Bytes   int64 `json:"bytes"`   // in files
	Entries int   `json:"entries"` // files, links and directories
}

// diskUsage estimates how much space a tree takes. On average, an entry leaves half a block unused.
func (s treeSize) diskUsage() int64 { return s.Bytes + int64(s.Entries)*2048 }

// treeKey returns the name of the artifact's tree. As with files, each reader must fetch it once.
func (r *request) treeKey() string {
	place := fmt.Sprintf("%q %o", r.name, r.mode)
	if r.format != "" {
		place = fmt.Sprintf("%q %s", path.Dir(r.name), r.format)
	}
	hash := sha256.Sum256([]byte(r.reader + " " + place))
	return fmt.Sprintf("%s-%d-%d-%x", r.want, r.owner.UID, r.owner.GID, hash[:12])
}

// fillFunc creates a directory with the files of a tree.
type fillFunc func(dir string) (treeSize, error)

// openTree returns the tree with a key. If several executors need it at the same time, the first one calls fill, and the
// others wait. Errors of the cache itself are of type *cacheError.
func (c *Cache) openTree(ctx context.Context, key string, fill fillFunc) (*Tree, error) {
	if err := os.MkdirAll(filepath.Join(c.dir, treesDir), 0o700); err != nil {
		return nil, &cacheError{err}
	}
	for name := path.Join(treesDir, key); ; {
		lock, err := c.lock(ctx, name, syscall.LOCK_SH)
		if err != nil {
			return nil, err
		}
		dir := filepath.Join(c.dir, name)
		tree := &Tree{Dir: filepath.Join(dir, "files"), lock: lock}
		_, missing := os.Lstat(dir)
		if missing == nil {
			err = tree.check()
			if err == nil {
				touch(lock.Name())
				return tree, nil
			}
			log.Printf("artifact cache: %s: %v; downloading it again", name, err)
		}
		tree.Close()
		tree.lock, err = c.tryLock(name, syscall.LOCK_EX)
		switch {
		case err != nil:
			return nil, err
		case tree.lock == nil && missing == nil: // running tasks keep the damaged one
			name += "+"
		case tree.lock == nil:
			retry.Sleep(ctx, lockPollInterval)
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
		default:
			if err := tree.create(missing == nil, fill); err != nil {
				tree.Close()
				return nil, err
			}
			return tree, nil
		}
	}
}

// create fills the tree under its exclusive lock, which it then shares. The tree appears as a whole.
func (t *Tree) create(isDamaged bool, fill fillFunc) (err error) {
	dir := filepath.Dir(t.Dir)
	if isDamaged || t.check() != nil { // another executor may have been first
		t.isNew = true
		if err := errors.Join(removeEntry(dir), os.Mkdir(dir+partSuffix, 0o700)); err != nil {
			return &cacheError{err}
		}
		if err := t.fillPart(dir+partSuffix, fill); err != nil {
			return errors.Join(err, removeEntry(dir), os.Remove(t.lock.Name()))
		}
		if err := os.Rename(dir+partSuffix, dir); err != nil {
			return &cacheError{err}
		}
	}
	touch(t.lock.Name())
	if err := syscall.Flock(int(t.lock.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); err != nil {
		return &cacheError{err}
	}
	return nil
}

func (t *Tree) fillPart(part string, fill fillFunc) (err error) {
	t.treeSize, err = fill(filepath.Join(part, "files"))
	if isDiskFull(err) {
		return &cacheError{err}
	} else if err != nil {
		return err
	}
	t.Boot, t.Created = process.BootID(), time.Now().Unix()
	text, _ := json.Marshal(t.treeInfo) // cannot fail
	if err := os.WriteFile(filepath.Join(part, "info"), text, 0o600); err != nil {
		return &cacheError{err}
	}
	if t.Entries > maxCheckedEntries { // Finisher does it, so that the task need not wait
		return nil
	}
	root, err := os.OpenRoot(part)
	if err == nil {
		err = errors.Join(writeStamp(root), root.Close())
	}
	if err != nil {
		return &cacheError{err}
	}
	return nil
}

func readTreeInfo(dir string) (info treeInfo, err error) {
	text, err := os.ReadFile(filepath.Join(dir, "info"))
	if err == nil {
		err = json.Unmarshal(text, &info)
	}
	return info, err
}

// IsNew reports whether the tree was just added to the cache.
func (t *Tree) IsNew() bool { return t.isNew }

// Close lets the cache evict the tree.
func (t *Tree) Close() {
	if t.lock != nil {
		_ = lockfile.Release(t.lock) // nothing was written
	}
}
