package artifact

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"log"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/cachedir"
)

// ErrDamaged means that a tree is no longer as it was written. Tasks cannot change it, but operators and cleaners can.
var ErrDamaged = errors.New("its files in the agent's cache were deleted or modified")

// A full check finds any changed name, size, mode or time, with a system call for each entry. Every copy includes one.
// Otherwise, a tree above maxFullyChecked entries gets one if its directories have changed, or after inventoryTTL.
const (
	maxFullyChecked = 256
	inventoryTTL    = 24 * time.Hour
)

// stampOf returns a hash of an entry's metadata. The hashes of a tree are added up, so their order does not matter.
func stampOf(name string, stat *unix.Stat_t) uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(name))
	if stat.Mode&unix.S_IFMT != unix.S_IFDIR { // a directory's metadata changes during unpacking
		for _, n := range []int64{stat.Size, int64(stat.Mode), stat.Mtim.Nano()} {
			hash.Write(binary.BigEndian.AppendUint64(make([]byte, 0, 8), uint64(n)))
		}
	}
	return hash.Sum64()
}

func stampOfDir(name string) uint64 { return stampOf(name, &unix.Stat_t{Mode: unix.S_IFDIR}) }

// loadInventory reads the result of the last full check, unless that is too old.
func (t *Tree) loadInventory() {
	info, err := os.Stat(t.path(inventoryFile))
	if err == nil && time.Since(info.ModTime()).Abs() < inventoryTTL {
		t.inventory, _ = os.ReadFile(t.path(inventoryFile)) // without it, the check is a full one
	}
}

// Check returns ErrDamaged if the tree has lost files. Later tasks then download the artifact again.
func (t *Tree) Check() error {
	if difference, err := t.files.Compare(t.inventory); err == nil && difference == cachedir.Unchanged {
		return nil
	}
	return t.CheckFully()
}

// CheckFully is like Check, but also finds modified files. It marks all files as accessed.
func (t *Tree) CheckFully() error {
	if !t.isCached() {
		return nil
	}
	var stamp uint64
	inventory, err := t.files.Scan(func(e cachedir.Entry) {
		stamp += stampOf(e.Name, &e.Stat)
		e.MarkAccessed()
	})
	if err := t.checkStamp(stamp, err); err != nil {
		return err
	}
	if t.Entries > maxFullyChecked {
		t.inventory = inventory
		if err := inventory.Save(t.path(inventoryFile)); err != nil {
			log.Printf("artifact cache: %v", err) // the next check is a full one again
		}
	}
	return nil
}

// checkStamp evaluates a pass over all entries, which has ended with err.
func (t *Tree) checkStamp(stamp uint64, err error) error {
	hasChanged := err == nil && stamp != t.Stamp
	if hasChanged || cachedir.IsGone(err) {
		t.discard()
		return ErrDamaged
	}
	return err
}

// isUnreadable reports whether an error can come from a bad sector or a corrupt inode of a cached file. If it comes
// from the sandbox instead, the next download fails in the same way.
func isUnreadable(err error) bool {
	return errors.Is(err, unix.EIO) || errors.Is(err, unix.EUCLEAN) || errors.Is(err, unix.EBADMSG)
}

// checkCopy is checkStamp for a copy, which has also read the content of the files.
func (t *Tree) checkCopy(stamp uint64, err error) error {
	if isUnreadable(err) {
		t.discard()
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return t.checkStamp(stamp, err)
}

// discard keeps later tasks from using the tree, and makes it the first to be evicted.
func (t *Tree) discard() {
	if t.isCached() {
		_ = os.Remove(t.path(infoFile)) // otherwise, they find the damage themselves
	}
}
