package artifact

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/lockfile"
)

// Executors of 102349f9 keep a tree at trees/KEY, with a hash of its metadata in a file of its own. They append a "+"
// to the name for each damaged tree that is still in use.
const (
	legacyStampFile = "stamp"
	maxLegacyNames  = 4
)

// adoptTree creates a key's tree from an intact one of 102349f9, since the artifact's source may be gone. It returns
// nil if it cannot. The original stays, because tasks may have it mounted. The caller has locked the key.
func (c *Cache) adoptTree(ctx context.Context, key string) *Tree {
	for i := range maxLegacyNames {
		name := key + strings.Repeat("+", i)
		if !exists(filepath.Join(c.dir, name, infoFile)) {
			continue
		}
		tree, err := c.createTree(ctx, key, func(dir string) (treeSummary, error) {
			return c.copyLegacyTree(ctx, name, dir)
		})
		if err == nil {
			return tree
		}
		log.Printf("artifact cache: cannot use %s of an earlier release: %v", name, err)
	}
	return nil
}

// copyLegacyTree is a fillFunc for the tree with a name.
func (c *Cache) copyLegacyTree(ctx context.Context, name, dir string) (summary treeSummary, err error) {
	lock, err := c.lock(ctx, name+lockSuffix, syscall.LOCK_SH)
	if err != nil {
		return summary, err
	}
	defer lockfile.Release(lock)
	old := &Tree{Dir: filepath.Join(c.dir, name, filesDir)}
	old.treeInfo, err = readTreeInfo(old.path("."))
	if err != nil {
		return summary, err
	}
	if old.mayHaveLostWrites() {
		return summary, errUnsynced
	}
	if err := old.duplicate(ctx, dir); err != nil {
		return summary, err
	}
	defer BeginCopy(ctx)()
	if err := old.checkLegacyStamp(); err != nil { // only now, so that it covers the time of the copy
		return summary, err
	}
	summary.Bytes = old.Bytes
	err = scanDir(dir, func(e cachedir.Entry) {
		summary.Entries++
		summary.Stamp += stampOf(e.Name, &e.Stat)
	})
	if err == nil && summary.Entries != old.Entries { // both stamps were computed after the files were written
		err = ErrDamaged
	}
	return summary, err
}

// duplicate copies the tree's files to a new directory with the same owner.
func (t *Tree) duplicate(ctx context.Context, dir string) error {
	var stat syscall.Stat_t
	if err := errors.Join(syscall.Lstat(t.Dir, &stat), os.Mkdir(dir, 0o755)); err != nil {
		return err
	}
	if err := errors.Join(os.Lchown(dir, int(stat.Uid), int(stat.Gid)), os.Chmod(dir, 0o755)); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	owner := process.User{UID: stat.Uid, GID: stat.Gid}
	return (&treeCopy{from: t}).run(ctx, Sandbox{Root: root, Owner: owner}, ".")
}

func (t *Tree) checkLegacyStamp() error {
	want, err := os.ReadFile(t.path(legacyStampFile))
	if err != nil {
		return err
	}
	stamp, err := legacyStampOf(t.Dir)
	if err == nil && stamp != string(want) {
		return ErrDamaged
	}
	return err
}

func legacyStampOf(dir string) (string, error) {
	var stamp uint64
	err := scanDir(dir, func(e cachedir.Entry) {
		hash := fnv.New64a()
		fmt.Fprint(hash, path.Join(filesDir, e.Name), e.Stat.Size, e.Stat.Mode, e.Stat.Mtim.Nano())
		stamp += hash.Sum64()
	})
	return strconv.FormatUint(stamp, 16), err
}

func scanDir(name string, visit func(cachedir.Entry)) error {
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	_, err = cachedir.Dir{File: dir}.Scan(visit)
	return err
}
