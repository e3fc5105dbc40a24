package artifact

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"log"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/lockfile"
	"github.com/perigee-sched/perigee/internal/retry"
)

// The cache has a tree for each combination of an artifact, a user, and its place in the sandbox:
//
//	trees/KEY/files   what the artifact adds to a sandbox
//	trees/KEY/info    a treeInfo; its modification time is the last check for damage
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
	Bytes   int64  `json:"bytes"`   // on disk
	Entries int    `json:"entries"` // files, links and directories
	Stamp   uint64 `json:"stamp"`   // a hash of their names, sizes and times
	Boot    string `json:"boot"`    // the boot ID of the kernel that has written them
	Created int64  `json:"created"` // Unix time
}

// treeKey returns the name of the artifact's tree. As with files, each user must fetch it once.
func (r *request) treeKey() string {
	place := fmt.Sprintf("%q %o", r.name, r.mode)
	if r.format != "" {
		place = fmt.Sprintf("%q %s", path.Dir(r.name), r.format)
	}
	hash := sha256.Sum256([]byte(place))
	return fmt.Sprintf("%s-%d-%d-%x", r.want, r.owner.UID, r.owner.GID, hash[:12])
}

// openTree returns the tree with a key. If several executors need it at the same time, the first one calls fill with a
// new directory, and the others wait. Errors of the cache itself are of type *cacheError.
func (c *Cache) openTree(ctx context.Context, key string, fill func(dir string) error) (*Tree, error) {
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
func (t *Tree) create(isDamaged bool, fill func(dir string) error) (err error) {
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

func (t *Tree) fillPart(part string, fill func(dir string) error) (err error) {
	files := filepath.Join(part, "files")
	if err := fill(files); isDiskFull(err) {
		return &cacheError{err}
	} else if err != nil {
		return err
	}
	t.treeInfo, err = measure(files)
	if err != nil {
		return &cacheError{err}
	}
	t.Boot, t.Created = bootID(), time.Now().Unix()
	text, _ := json.Marshal(t.treeInfo) // cannot fail
	if err := os.WriteFile(filepath.Join(part, "info"), text, 0o600); err != nil {
		return &cacheError{err}
	}
	return nil
}

// Tasks cannot change a tree, but an operator or a cleaner of old files can. Looking for that takes a system call for
// each entry. So it happens at every use up to maxCheckedEntries, and otherwise once in checkInterval.
const (
	maxCheckedEntries = 256
	checkInterval     = 24 * time.Hour
)

// check reads the tree's info, and returns an error if its files may be damaged.
func (t *Tree) check() (err error) {
	dir := filepath.Dir(t.Dir)
	t.treeInfo, err = readTreeInfo(dir)
	if err != nil {
		return err
	}
	if (t.Boot == "" || t.Boot != bootID()) && !isSynced(dir) {
		return errors.New("the machine has restarted before it was synced")
	}
	name := filepath.Join(dir, "info")
	checked, err := os.Stat(name)
	_, dirErr := os.Stat(t.Dir)
	if err = errors.Join(err, dirErr); err != nil {
		return err
	}
	if t.Entries > maxCheckedEntries && time.Since(checked.ModTime()).Abs() < checkInterval {
		return nil
	}
	if now, err := measure(t.Dir); err != nil || now.Stamp != t.Stamp {
		return errors.Join(errors.New("its files were modified"), err)
	}
	touch(name)
	return nil
}

func readTreeInfo(dir string) (info treeInfo, err error) {
	text, err := os.ReadFile(filepath.Join(dir, "info"))
	if err == nil {
		err = json.Unmarshal(text, &info)
	}
	return info, err
}

// measure returns the size and the stamp of the files in a directory.
func measure(dir string) (info treeInfo, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return info, err
	}
	defer root.Close()
	hash := fnv.New64a()
	err = walk(root, ".", func(dir string, fd int, entries []string) (subdirs []string, err error) {
		for _, name := range entries {
			var stat unix.Stat_t
			if err := unix.Fstatat(fd, name, &stat, unix.AT_SYMLINK_NOFOLLOW); err != nil {
				return nil, err
			}
			hash.Reset()
			fmt.Fprint(hash, dir, "/", name, stat.Size, stat.Mode, stat.Mtim.Nano())
			info.Stamp += hash.Sum64() // in any order
			info.Bytes += max(stat.Blocks*512, stat.Size)
			info.Entries++
			if stat.Mode&unix.S_IFMT == unix.S_IFDIR {
				subdirs = append(subdirs, name)
			}
		}
		return subdirs, nil
	})
	return info, err
}

// walk calls visit with a directory's descriptor and the names in it. It walks the subdirectories that visit returns.
func walk(root *os.Root, dir string, visit func(dir string, fd int, entries []string) ([]string, error)) error {
	file, err := root.Open(dir)
	if err != nil {
		return err
	}
	var subdirs []string
	entries, err := file.Readdirnames(-1)
	if err == nil {
		subdirs, err = visit(dir, int(file.Fd()), entries)
	}
	file.Close()
	for i := 0; err == nil && i < len(subdirs); i++ {
		err = walk(root, path.Join(dir, subdirs[i]), visit)
	}
	return err
}

// bootID returns "" if it is unknown.
var bootID = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
})

func isSynced(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, "synced"))
	return err == nil
}

// writebackDelay is how long Linux takes by default until it has written changed files.
const writebackDelay = 40 * time.Second

// Syncer returns a function that makes the tree last beyond a restart of the machine, or nil if that is unnecessary.
// So that syncing slows down no start, it waits for the kernel's own writeback. If ctx is done by then, it leaves the
// work to a later user of the tree.
func (t *Tree) Syncer() func(ctx context.Context) error {
	isOverdue := time.Since(time.Unix(t.Created, 0)) > 2*writebackDelay
	if t.lock == nil || !t.isNew && (!isOverdue || isSynced(filepath.Dir(t.Dir))) {
		return nil
	}
	dir, err := os.Open(filepath.Dir(t.Dir)) // its name may belong to another tree by then
	return func(ctx context.Context) error {
		if err != nil {
			return err
		}
		defer dir.Close()
		if !isOverdue && retry.Sleep(ctx, writebackDelay) != nil {
			return nil
		}
		if err := unix.Syncfs(int(dir.Fd())); err != nil {
			return err
		}
		err := unix.Mknodat(int(dir.Fd()), "synced", unix.S_IFREG|0o600, 0)
		if errors.Is(err, fs.ErrExist) || errors.Is(err, fs.ErrNotExist) { // synced or evicted meanwhile
			return nil
		}
		return err
	}
}

// IsNew reports whether the tree was just added to the cache.
func (t *Tree) IsNew() bool { return t.isNew }

// Close lets the cache evict the tree.
func (t *Tree) Close() {
	if t.lock != nil {
		_ = lockfile.Release(t.lock) // nothing was written
	}
}
