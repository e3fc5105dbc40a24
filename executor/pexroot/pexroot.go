package pexroot

import (
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/lockfile"
)

// Store is the directory with all PEX_ROOTs of an agent.
type Store struct {
	dir         string
	size        int64
	secret      []byte // see dirName
	traversable bool   // other users can reach the directory
}

// Root is a PEX_ROOT in use.
type Root struct {
	store *Store
	dir   string
	lock  *os.File

	files     cachedir.Dir // dir, locked
	inventory cachedir.Inventory
}

// Open opens the store in dir and creates it if necessary. While all PEX_ROOTs together exceed size
// bytes, the least recently used are removed.
func Open(dir string, size int64) (*Store, error) {
	// Resolve links now, because another user could change them later.
	parent, err := filepath.EvalSymlinks(filepath.Dir(dir))
	if err != nil {
		return nil, err
	}
	dir = filepath.Join(parent, filepath.Base(dir))
	var stat unix.Statfs_t
	if unix.Statfs(parent, &stat) == nil && stat.Flags&unix.ST_NOEXEC != 0 {
		return nil, fmt.Errorf("%s is mounted with noexec, so native libraries would not load", parent)
	}
	traversable, err := checkParents(dir)
	if err != nil {
		return nil, err
	}
	// Other users may traverse it, but neither list nor write.
	if err := ensureOwnedDir(dir, os.Getuid(), os.Getgid(), 0o711); err != nil {
		return nil, err
	}
	secret, err := loadSecret(dir)
	if err != nil {
		return nil, err
	}
	return &Store{dir: dir, size: size, secret: secret, traversable: traversable}, nil
}

// Acquire returns a complete or empty PEX_ROOT of a user for a key. It is not evicted before Close.
// Acquire returns nil if another process is removing it.
func (s *Store) Acquire(user process.User, key string) (*Root, error) {
	if !s.traversable && !user.IsCurrent() {
		return nil, fmt.Errorf("user %s cannot reach %s", user.Name, s.dir)
	}
	userDir := filepath.Join(s.dir, strconv.FormatUint(uint64(user.UID), 10))
	if err := ensureOwnedDir(userDir, os.Getuid(), os.Getgid(), 0o711); err != nil {
		return nil, err
	}
	for range maxDamagedRoots {
		r, err := s.open(user, filepath.Join(userDir, s.dirName(key)))
		if r == nil || r.loadInventory() {
			return r, err
		}
		log.Printf("files were deleted from %s; unpacking PEX files again", r.dir)
		r.unlock()
		if removed, _ := remove(r.dir); !removed {
			key += "+" // running tasks keep the damaged one
		}
	}
	return nil, fmt.Errorf("%d PEX_ROOTs of this job are damaged, and still in use", maxDamagedRoots)
}

// maxDamagedRoots is how many PEX_ROOTs Acquire tries.
const maxDamagedRoots = 16

func (s *Store) open(user process.User, dir string) (r *Root, err error) {
	r = &Root{store: s, dir: dir, files: cachedir.Dir{Ignore: isTransient}}
	r.lock, err = lockfile.Try(r.dir+cachedir.LockSuffix, syscall.LOCK_SH)
	if r.lock == nil || err != nil {
		return nil, err
	}
	now := time.Now()
	if err = os.Chtimes(r.lock.Name(), now, now); err == nil {
		err = ensureOwnedDir(r.dir, int(user.UID), int(user.GID), 0o700)
	}
	if err == nil {
		r.files.File, err = cachedir.Lock(r.dir)
	}
	if err != nil {
		r.lock.Close()
		return nil, err
	}
	return r, nil
}

func (r *Root) unlock() {
	_ = lockfile.Release(r.files.File) // nothing was written
	_ = lockfile.Release(r.lock)
}

// Dir returns the value for PEX_ROOT.
func (r *Root) Dir() string { return r.dir }

// ensureOwnedDir creates a directory. If it exists, ensureOwnedDir checks that it belongs to uid, is not writable
// for others and is not a link.
func ensureOwnedDir(dir string, uid, gid int, mode fs.FileMode) error {
	err := os.Mkdir(dir, 0o700)
	if err == nil {
		if uid != os.Getuid() {
			err = os.Lchown(dir, uid, gid)
		}
		if err == nil && mode != 0o700 {
			err = os.Chmod(dir, mode)
		}
		return err
	}
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	if !info.IsDir() || owner(info) != uid || info.Mode().Perm()&0o022 != 0 {
		return fmt.Errorf("%s must be a directory of user %d, writable for nobody else", dir, uid)
	}
	return nil
}

// checkParents ensures that only root and the executor's user can replace dir. It reports whether all users can
// traverse its parents.
func checkParents(dir string) (traversable bool, err error) {
	traversable = true
	for parent := filepath.Dir(dir); ; parent = filepath.Dir(parent) {
		info, err := os.Lstat(parent)
		if err != nil {
			return false, err
		}
		uid, mode := owner(info), info.Mode()
		if uid != 0 && uid != os.Getuid() || mode.Perm()&0o022 != 0 && mode&fs.ModeSticky == 0 {
			return false, fmt.Errorf("%s is not safe in %s, which others can change", dir, parent)
		}
		traversable = traversable && mode.Perm()&0o001 != 0
		if parent == filepath.Dir(parent) {
			return traversable, nil
		}
	}
}

func owner(info fs.FileInfo) int {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return -1
	}
	return int(stat.Uid)
}
