package artifact

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Tasks cannot change a tree, but a power cut, an operator or a cleaner of old files can. Looking for changed files
// takes a system call for each entry. So it happens at every use up to maxCheckedEntries, and otherwise once in
// checkInterval.
const (
	maxCheckedEntries = 256
	checkInterval     = 24 * time.Hour
)

// check reads the tree's info, and returns an error if its files may be damaged.
func (t *Tree) check() (err error) {
	dir := filepath.Dir(t.Dir)
	t.treeInfo, err = readTreeInfo(dir)
	_, dirErr := os.Stat(t.Dir)
	if err = errors.Join(err, dirErr); err != nil {
		return err
	}
	if (t.Boot == "" || t.Boot != process.BootID()) && !isSynced(dir) {
		return errors.New("the machine has restarted before it was synced")
	}
	name, checked := filepath.Join(dir, "stamp"), time.Unix(t.Created, 0)
	if info, err := os.Stat(name); err == nil {
		checked = info.ModTime()
	}
	if t.Entries > maxCheckedEntries && time.Since(checked).Abs() < checkInterval {
		return nil
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	want, wantErr := os.ReadFile(name)
	now, err := stampOf(root, "files")
	if err = errors.Join(wantErr, err); err != nil {
		return err
	}
	if strconv.FormatUint(now, 16) != string(want) {
		return errors.New("its files were modified")
	}
	touch(name)
	return nil
}

func writeStamp(tree *os.Root) error {
	stamp, err := stampOf(tree, "files")
	if err != nil {
		return err
	}
	return tree.WriteFile("stamp", []byte(strconv.FormatUint(stamp, 16)), 0o600)
}

// stampOf returns a hash of the names, sizes, modes and times below a directory.
func stampOf(root *os.Root, dir string) (stamp uint64, err error) {
	file, err := root.Open(dir)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	names, err := file.Readdirnames(-1)
	for i := 0; err == nil && i < len(names); i++ {
		var stat unix.Stat_t
		var below uint64
		name := path.Join(dir, names[i])
		err = unix.Fstatat(int(file.Fd()), names[i], &stat, unix.AT_SYMLINK_NOFOLLOW)
		if err == nil && stat.Mode&unix.S_IFMT == unix.S_IFDIR {
			below, err = stampOf(root, name)
		}
		hash := fnv.New64a()
		fmt.Fprint(hash, name, stat.Size, stat.Mode, stat.Mtim.Nano())
		stamp += hash.Sum64() + below // in any order
	}
	return stamp, err
}

func isSynced(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, "synced"))
	return err == nil
}

const (
	// stampDelay leaves the processors to a task that is starting.
	stampDelay = 2 * time.Second
	// writebackDelay is how long Linux takes by default until it has written changed files.
	writebackDelay = 40 * time.Second
)

// Finisher returns a function that does what no start should wait for, or nil if that is done. It stamps the tree, and
// syncs it, so that it lasts beyond a restart of the machine. It first waits for the kernel's own writeback. If ctx is
// done by then, it leaves syncing to a later user of the tree.
func (t *Tree) Finisher() func(ctx context.Context) error {
	isOverdue := time.Since(time.Unix(t.Created, 0)) > 2*writebackDelay
	if !t.isNew && (!isOverdue || isSynced(filepath.Dir(t.Dir))) {
		return nil
	}
	root, err := os.OpenRoot(filepath.Dir(t.Dir)) // its name may belong to another tree by then
	return func(ctx context.Context) error {
		if err == nil {
			err = errors.Join(finish(ctx, root, isOverdue), root.Close())
		}
		if errors.Is(err, fs.ErrNotExist) { // evicted meanwhile
			return nil
		}
		return err
	}
}

func finish(ctx context.Context, tree *os.Root, isOverdue bool) error {
	if _, err := tree.Lstat("stamp"); err != nil {
		retry.Sleep(ctx, stampDelay)
		if err := writeStamp(tree); err != nil {
			return err
		}
	}
	if !isOverdue && retry.Sleep(ctx, writebackDelay) != nil {
		return nil
	}
	dir, err := tree.Open(".")
	if err != nil {
		return err
	}
	if err := errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close()); err != nil {
		return err
	}
	return tree.WriteFile("synced", nil, 0o600)
}
